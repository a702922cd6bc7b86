// The coppice command: its options, its verbs, and how a failure ends it.
import { readFileSync } from 'node:fs'
import { withoutSecrets } from '@coppice/protocol'
import { EXIT, exitCodeOf, failureJson, messageOf } from '@coppice/server/internal/base'
import { Command, CommanderError } from 'commander'
import { checkArguments } from './base/arguments.js'
import { note, paint } from './base/output.js'
import { addAffinity } from './commands/members/affinity.js'
import { addAlerts } from './commands/inspect/alerts.js'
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
import { addRestore } from './commands/backup/restore.js'
import { addRestored } from './commands/backup/restored.js'
import { addRun } from './commands/hosts/run.js'
import { addSecure } from './commands/security/secure.js'
import { addServer } from './commands/hosts/server.js'
import { addSession } from './commands/locks/session.js'
import { addSim } from './commands/testing/sim.js'
import { addStatus } from './commands/inspect/status.js'
import { addToken } from './commands/security/token.js'
import { addTxn } from './commands/kv/txn.js'
import { addVerify } from './commands/inspect/verify.js'

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }

/**
 * The command with all its verbs, before it has seen any arguments: for whoever prints its help
 * elsewhere.
 */
export function buildProgram(): Command {
  const program = new Command('coppice')
    .description('A linearizable, exactly-once, self-healing key-value store and the tools around it')
    .version(version)
    .option('-o, --output <format>', 'table or json')
    .option('--timeout <duration>', 'of each call, retries included: 500ms, 10s, 2m')
    .option(
      '--config <addresses>',
      "the cluster's URL, or its config servers HOST:PORT,… (default: the cluster whose server is in --data)",
    )
    .option('--data <dir>', 'data directory of the dev cluster or of the server (default: ./coppice-data)')
    .option('--group <name>', 'replicated state machine (default: main)')
    .option(
      '--zone <name>',
      'where this process stands: a client reads at a replica there, a replica is registered there',
    )
    .option('--token <text>', 'presented to every server; better in a file, or as COPPICE_TOKEN')
    .option('--token-file <file>', 'whose first line is the token; - reads stdin')
    .addHelpText(
      'after',
      `
Settings come from flags, then COPPICE_OUTPUT, COPPICE_TIMEOUT, COPPICE_CONFIG (or COPPICE_URL), COPPICE_DATA, COPPICE_GROUP,
COPPICE_ZONE, COPPICE_TOKEN and COPPICE_TOKEN_FILE, then ./coppice.json, then defaults. Data goes to stdout, everything else to stderr.

Exit codes: 0 ok, 1 error, 2 usage, 3 not found, 4 condition not met, 5 no quorum, 6 outcome unknown, 7 auth,
8 import or export left files out, 130 interrupted.

Examples:
  coppice dev                                        a cluster on this machine, until Ctrl-C
  coppice kv put greeting hello && coppice kv get greeting
  coppice status -o json
  coppice lock nightly -- ./backup.sh
  coppice elect scheduler -- ./scheduler`,
    )
    .showHelpAfterError('(see --help)')
    // They stand behind a verb as well as before it.
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({ outputError: (text, write) => write(paint('red', withoutSecrets(text), process.stderr)) })
  const look = [addStatus, addDoctor, addEvents, addEpochs, addVerify, addAlerts]
  const save = [addBackup, addRestore, addRestored]
  const members = [addGroup, addReconfigure, addHandover, addAffinity, addReplica, addConfigsvc, addRestart]
  const change = [
    ...members,
    addSecure,
    addCerts,
    addKv,
    addTxn,
    addLock,
    addLocks,
    addUnlock,
    addElect,
    addSession,
    addToken,
    addChaos,
  ]
  for (const add of [
    addDev,
    addInit,
    addJoin,
    addRun,
    addInvite,
    addServer,
    ...look,
    ...save,
    ...change,
    addBench,
    addSim,
    addCheckHistory,
    addCompletion,
    addIds,
  ])
    add(program)
  overrideExits(program)
  return program
}

// Commander would end the process by itself, with 1 for wrong usage.
function overrideExits(command: Command): void {
  command.exitOverride()
  for (const child of command.commands) overrideExits(child)
}

/** Runs the command; resolves with its exit code. */
export async function run(argv: readonly string[]): Promise<number> {
  const program = buildProgram()
  try {
    checkArguments(argv)
    await program.parseAsync([...argv])
    return Number(process.exitCode ?? EXIT.ok)
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage
    const asJson = (program.opts<{ output?: string }>().output ?? process.env['COPPICE_OUTPUT']) === 'json'
    note(asJson ? failureJson(error) : `${paint('red', 'error:', process.stderr)} ${messageOf(error)}`)
    return exitCodeOf(error)
  }
}
