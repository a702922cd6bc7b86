// The coppice command with all its subcommands, in the order of the help text.
import type { Command } from 'commander'
import { addLeaseReads } from './commands/members/lease-reads.ts'
import { addAffinity } from './commands/members/affinity.ts'
import { addAlerts } from './commands/inspect/alerts.ts'
import { addAudit } from './commands/security/audit.ts'
import { addBackup } from './commands/backup/backup.ts'
import { addBench } from './commands/testing/bench.ts'
import { addCerts } from './commands/security/certs.ts'
import { addChaos } from './commands/testing/chaos.ts'
import { addCheckHistory } from './commands/testing/check-history.ts'
import { addCompletion } from './commands/shell/completion.ts'
import { addConfigsvc } from './commands/members/configsvc.ts'
import { addDev } from './commands/hosts/dev.ts'
import { addDoctor } from './commands/inspect/doctor.ts'
import { addElect } from './commands/locks/elect.ts'
import { addEpochs } from './commands/inspect/epochs.ts'
import { addEvents } from './commands/inspect/events.ts'
import { addGroup } from './commands/members/group.ts'
import { addHandover } from './commands/members/handover.ts'
import { addHelp } from './commands/shell/help.ts'
import { addHost } from './commands/members/host.ts'
import { addIds } from './commands/shell/ids.ts'
import { addInit } from './commands/hosts/init.ts'
import { addInvite } from './commands/hosts/invite.ts'
import { addJoin } from './commands/hosts/join.ts'
import { addKv } from './commands/kv/kv.ts'
import { addLock } from './commands/locks/lock.ts'
import { addLocks, addUnlock } from './commands/locks/locks.ts'
import { addReconfigure } from './commands/members/reconfigure.ts'
import { addReplica } from './commands/members/replica.ts'
import { addRestart } from './commands/hosts/restart.ts'
import { addRecover } from './commands/backup/recover.ts'
import { addRestore } from './commands/backup/restore.ts'
import { addRestored } from './commands/backup/restored.ts'
import { addRun } from './commands/hosts/run.ts'
import { addSecure } from './commands/security/secure.ts'
import { addServer } from './commands/hosts/server.ts'
import { addSession } from './commands/locks/session.ts'
import { addSim } from './commands/testing/sim.ts'
import { addStatus } from './commands/inspect/status.ts'
import { addTimeouts } from './commands/members/timeouts.ts'
import { addToken } from './commands/security/token.ts'
import { addImport } from './commands/kv/import.ts'
import { addQueue } from './commands/kv/queue.ts'
import { addQuota } from './commands/kv/quota.ts'
import { addTxn } from './commands/kv/txn.ts'
import { addSize } from './commands/members/size.ts'
import { addSkip } from './commands/members/skip.ts'
import { addWork } from './commands/members/work.ts'
import { addVerify } from './commands/inspect/verify.ts'
import { addVersion } from './commands/shell/version.ts'
import { applyConvention } from './convention/index.ts'
import { rootCommand } from './root-command.ts'

/** The sections of the help, with the everyday tasks first. */
const SECTIONS: Readonly<Record<string, readonly ((program: Command) => void)[]>> = {
  'Everyday commands': [addDev, addKv, addLock, addStatus, addDoctor, addBackup],
  'Coordinate processes': [addTxn, addQueue, addLocks, addUnlock, addElect, addSession],
  'Set up and run hosts': [addInit, addInvite, addJoin, addRun, addRestart, addHost, addServer, addImport],
  'Inspect a cluster': [addEvents, addEpochs, addVerify, addAlerts],
  'Restore and recover': [addRestore, addRecover, addRestored],
  'Control access': [addToken, addQuota, addCerts, addSecure, addAudit],
  'Change members': [addSize, addHandover, addReplica, addReconfigure, addConfigsvc, addAffinity, addTimeouts],
  'Groups and machines': [addGroup, addWork, addSkip, addLeaseReads],
  'Test and measure': [addBench, addChaos, addSim, addCheckHistory],
  'This program': [addVersion, addCompletion, addIds, addHelp],
}

/** Builds the command with all its subcommands, for example to print its help elsewhere. */
export function buildProgram(): Command {
  const program = rootCommand()
  for (const [heading, commands] of Object.entries(SECTIONS)) {
    program.commandsGroup(heading)
    for (const add of commands) add(program)
  }
  return applyConvention(program)
}
