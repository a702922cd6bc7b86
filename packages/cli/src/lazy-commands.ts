// Loads one command without the others, which keeps the start-up of the process short.
import type { Command } from 'commander'

type AddCommand = (program: Command) => void

/** The loader of each command. `completion` and `help` are absent, because they describe all commands. */
export const COMMAND_LOADERS: ReadonlyMap<string, () => Promise<AddCommand>> = new Map([
  ['affinity', async () => (await import('./commands/members/affinity.ts')).addAffinity],
  ['alerts', async () => (await import('./commands/inspect/alerts.ts')).addAlerts],
  ['audit', async () => (await import('./commands/security/audit.ts')).addAudit],
  ['backup', async () => (await import('./commands/backup/backup.ts')).addBackup],
  ['bench', async () => (await import('./commands/testing/bench.ts')).addBench],
  ['certs', async () => (await import('./commands/security/certs.ts')).addCerts],
  ['chaos', async () => (await import('./commands/testing/chaos.ts')).addChaos],
  ['check-history', async () => (await import('./commands/testing/check-history.ts')).addCheckHistory],
  ['configsvc', async () => (await import('./commands/members/configsvc.ts')).addConfigsvc],
  ['dev', async () => (await import('./commands/hosts/dev.ts')).addDev],
  ['doctor', async () => (await import('./commands/inspect/doctor.ts')).addDoctor],
  ['elect', async () => (await import('./commands/locks/elect.ts')).addElect],
  ['leader', async () => (await import('./commands/locks/elect.ts')).addElect],
  ['lease-reads', async () => (await import('./commands/members/lease-reads.ts')).addLeaseReads],
  ['epochs', async () => (await import('./commands/inspect/epochs.ts')).addEpochs],
  ['events', async () => (await import('./commands/inspect/events.ts')).addEvents],
  ['group', async () => (await import('./commands/members/group.ts')).addGroup],
  ['handover', async () => (await import('./commands/members/handover.ts')).addHandover],
  ['host', async () => (await import('./commands/members/host.ts')).addHost],
  ['ids', async () => (await import('./commands/shell/ids.ts')).addIds],
  ['init', async () => (await import('./commands/hosts/init.ts')).addInit],
  ['invite', async () => (await import('./commands/hosts/invite.ts')).addInvite],
  ['join', async () => (await import('./commands/hosts/join.ts')).addJoin],
  ['kv', async () => (await import('./commands/kv/kv.ts')).addKv],
  ['lock', async () => (await import('./commands/locks/lock.ts')).addLock],
  ['locks', async () => (await import('./commands/locks/locks.ts')).addLocks],
  ['unlock', async () => (await import('./commands/locks/locks.ts')).addUnlock],
  ['queue', async () => (await import('./commands/kv/queue.ts')).addQueue],
  ['quota', async () => (await import('./commands/kv/quota.ts')).addQuota],
  ['reconfigure', async () => (await import('./commands/members/reconfigure.ts')).addReconfigure],
  ['replica', async () => (await import('./commands/members/replica.ts')).addReplica],
  ['reset-cluster-id', async () => (await import('./commands/backup/restored.ts')).addRestored],
  ['restart', async () => (await import('./commands/hosts/restart.ts')).addRestart],
  ['restore', async () => (await import('./commands/backup/restore.ts')).addRestore],
  ['recover', async () => (await import('./commands/backup/recover.ts')).addRecover],
  ['restored', async () => (await import('./commands/backup/restored.ts')).addRestored],
  ['run', async () => (await import('./commands/hosts/run.ts')).addRun],
  ['secure', async () => (await import('./commands/security/secure.ts')).addSecure],
  ['server', async () => (await import('./commands/hosts/server.ts')).addServer],
  ['session', async () => (await import('./commands/locks/session.ts')).addSession],
  ['sim', async () => (await import('./commands/testing/sim.ts')).addSim],
  ['size', async () => (await import('./commands/members/size.ts')).addSize],
  ['skip', async () => (await import('./commands/members/skip.ts')).addSkip],
  ['status', async () => (await import('./commands/inspect/status.ts')).addStatus],
  ['timeouts', async () => (await import('./commands/members/timeouts.ts')).addTimeouts],
  ['token', async () => (await import('./commands/security/token.ts')).addToken],
  ['import', async () => (await import('./commands/kv/import.ts')).addImport],
  ['txn', async () => (await import('./commands/kv/txn.ts')).addTxn],
  ['verify', async () => (await import('./commands/inspect/verify.ts')).addVerify],
  ['version', async () => (await import('./commands/shell/version.ts')).addVersion],
  ['work', async () => (await import('./commands/members/work.ts')).addWork],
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
