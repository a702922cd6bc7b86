// The coppice command with all its subcommands, in the order of the help text.
import type { Command } from 'commander'
import { addAffinity } from './commands/members/affinity.js'
import { addAlerts } from './commands/inspect/alerts.js'
import { addAudit } from './commands/security/audit.js'
import { addBackup } from './commands/backup/backup.js'
import { addBench } from './commands/testing/bench.js'
import { addCerts } from './commands/security/certs.js'
import { addChaos } from './commands/testing/chaos.js'
import { addCheckHistory } from './commands/testing/check-history.js'
import { addCompletion } from './commands/shell/completion.js'
import { addConfigsvc } from './commands/members/configsvc.js'
import { addDev } from './commands/hosts/dev.js'
import { addDoctor } from './commands/inspect/doctor.js'
import { addElect } from './commands/locks/elect.js'
import { addEpochs } from './commands/inspect/epochs.js'
import { addEvents } from './commands/inspect/events.js'
import { addGroup } from './commands/members/group.js'
import { addHandover } from './commands/members/handover.js'
import { addHost } from './commands/members/host.js'
import { addIds } from './commands/shell/ids.js'
import { addInit } from './commands/hosts/init.js'
import { addInvite } from './commands/hosts/invite.js'
import { addJoin } from './commands/hosts/join.js'
import { addKv } from './commands/kv/kv.js'
import { addLock } from './commands/locks/lock.js'
import { addLocks, addUnlock } from './commands/locks/locks.js'
import { addReconfigure } from './commands/members/reconfigure.js'
import { addReplica } from './commands/members/replica.js'
import { addRestart } from './commands/hosts/restart.js'
import { addRecover } from './commands/backup/recover.js'
import { addRestore } from './commands/backup/restore.js'
import { addRestored } from './commands/backup/restored.js'
import { addRun } from './commands/hosts/run.js'
import { addSecure } from './commands/security/secure.js'
import { addServer } from './commands/hosts/server.js'
import { addSession } from './commands/locks/session.js'
import { addSim } from './commands/testing/sim.js'
import { addStatus } from './commands/inspect/status.js'
import { addTimeouts } from './commands/members/timeouts.js'
import { addToken } from './commands/security/token.js'
import { addImport } from './commands/kv/import.js'
import { addQueue } from './commands/kv/queue.js'
import { addQuota } from './commands/kv/quota.js'
import { addTxn } from './commands/kv/txn.js'
import { addSize } from './commands/members/size.js'
import { addSkip } from './commands/members/skip.js'
import { addWork } from './commands/members/work.js'
import { addVerify } from './commands/inspect/verify.js'
import { addVersion } from './commands/shell/version.js'
import { applyConvention } from './convention/index.js'
import { rootCommand } from './root-command.js'

/** The sections of the help, with the everyday tasks first. */
const SECTIONS: Readonly<Record<string, readonly ((program: Command) => void)[]>> = {
  'Everyday commands:': [addDev, addKv, addLock, addStatus, addDoctor, addBackup],
  'Transactions, queues, locks and sessions:': [addTxn, addQueue, addLocks, addUnlock, addElect, addSession],
  'Set up and run hosts:': [addInit, addInvite, addJoin, addRun, addRestart, addHost, addServer, addImport],
  'Inspect a cluster:': [addEvents, addEpochs, addVerify, addAlerts],
  'Restore and recover:': [addRestore, addRecover, addRestored],
  'Control access:': [addToken, addQuota, addCerts, addSecure, addAudit],
  'Change members:': [addSize, addHandover, addReplica, addReconfigure, addConfigsvc, addAffinity, addTimeouts],
  'Groups and custom state machines:': [addGroup, addWork, addSkip],
  'Test and measure:': [addBench, addChaos, addSim, addCheckHistory],
  'This program:': [addVersion, addCompletion, addIds],
}

/** @internal Builds the command with all its subcommands, for example to print its help elsewhere. */
export function buildProgram(): Command {
  const program = rootCommand()
  for (const [heading, commands] of Object.entries(SECTIONS)) {
    program.commandsGroup(heading)
    for (const add of commands) add(program)
  }
  return applyConvention(program)
}
