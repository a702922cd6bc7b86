// Loads one command without the others, which keeps the start-up of the process short.
import type { Command } from 'commander'

type AddCommand = (program: Command) => void

/** The loader of each command. `completion` is absent, because it describes all commands. */
export const COMMAND_LOADERS: ReadonlyMap<string, () => Promise<AddCommand>> = new Map([
  ['affinity', async () => (await import('./commands/members/affinity.js')).addAffinity],
  ['alerts', async () => (await import('./commands/inspect/alerts.js')).addAlerts],
  ['audit', async () => (await import('./commands/security/audit.js')).addAudit],
  ['backup', async () => (await import('./commands/backup/backup.js')).addBackup],
  ['bench', async () => (await import('./commands/testing/bench.js')).addBench],
  ['certs', async () => (await import('./commands/security/certs.js')).addCerts],
  ['chaos', async () => (await import('./commands/testing/chaos.js')).addChaos],
  ['check-history', async () => (await import('./commands/testing/check-history.js')).addCheckHistory],
  ['configsvc', async () => (await import('./commands/members/configsvc.js')).addConfigsvc],
  ['dev', async () => (await import('./commands/hosts/dev.js')).addDev],
  ['doctor', async () => (await import('./commands/inspect/doctor.js')).addDoctor],
  ['elect', async () => (await import('./commands/locks/elect.js')).addElect],
  ['leader', async () => (await import('./commands/locks/elect.js')).addElect],
  ['epochs', async () => (await import('./commands/inspect/epochs.js')).addEpochs],
  ['events', async () => (await import('./commands/inspect/events.js')).addEvents],
  ['group', async () => (await import('./commands/members/group.js')).addGroup],
  ['handover', async () => (await import('./commands/members/handover.js')).addHandover],
  ['host', async () => (await import('./commands/members/host.js')).addHost],
  ['ids', async () => (await import('./commands/shell/ids.js')).addIds],
  ['init', async () => (await import('./commands/hosts/init.js')).addInit],
  ['invite', async () => (await import('./commands/hosts/invite.js')).addInvite],
  ['join', async () => (await import('./commands/hosts/join.js')).addJoin],
  ['kv', async () => (await import('./commands/kv/kv.js')).addKv],
  ['lock', async () => (await import('./commands/locks/lock.js')).addLock],
  ['locks', async () => (await import('./commands/locks/locks.js')).addLocks],
  ['unlock', async () => (await import('./commands/locks/locks.js')).addUnlock],
  ['queue', async () => (await import('./commands/kv/queue.js')).addQueue],
  ['quota', async () => (await import('./commands/kv/quota.js')).addQuota],
  ['reconfigure', async () => (await import('./commands/members/reconfigure.js')).addReconfigure],
  ['replica', async () => (await import('./commands/members/replica.js')).addReplica],
  ['reset-cluster-id', async () => (await import('./commands/backup/restored.js')).addRestored],
  ['restart', async () => (await import('./commands/hosts/restart.js')).addRestart],
  ['restore', async () => (await import('./commands/backup/restore.js')).addRestore],
  ['recover', async () => (await import('./commands/backup/recover.js')).addRecover],
  ['restored', async () => (await import('./commands/backup/restored.js')).addRestored],
  ['run', async () => (await import('./commands/hosts/run.js')).addRun],
  ['secure', async () => (await import('./commands/security/secure.js')).addSecure],
  ['server', async () => (await import('./commands/hosts/server.js')).addServer],
  ['session', async () => (await import('./commands/locks/session.js')).addSession],
  ['sim', async () => (await import('./commands/testing/sim.js')).addSim],
  ['size', async () => (await import('./commands/members/size.js')).addSize],
  ['skip', async () => (await import('./commands/members/skip.js')).addSkip],
  ['status', async () => (await import('./commands/inspect/status.js')).addStatus],
  ['timeouts', async () => (await import('./commands/members/timeouts.js')).addTimeouts],
  ['token', async () => (await import('./commands/security/token.js')).addToken],
  ['import', async () => (await import('./commands/kv/import.js')).addImport],
  ['txn', async () => (await import('./commands/kv/txn.js')).addTxn],
  ['verify', async () => (await import('./commands/inspect/verify.js')).addVerify],
  ['version', async () => (await import('./commands/shell/version.js')).addVersion],
  ['work', async () => (await import('./commands/members/work.js')).addWork],
])

/** The name of the command in the arguments, or undefined if something other than a global option comes before it. */
export function commandNameIn(args: readonly string[], program: Command): string | undefined {
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]!
    if (!arg.startsWith('-')) return arg
    const [flag] = arg.split('=', 1)
    if (!program.options.some(({ long, short, required }) => required && (flag === long || flag === short))) break
    if (flag === arg) i++
  }
  return undefined
}
