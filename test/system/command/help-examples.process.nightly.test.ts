// Runs every example of every --help through a shell, against real clusters in network namespaces. Addresses and
// absolute paths are replaced by those of the test, and ssh, vi and the user's own programs by local stand-ins.
// An example must exit with 0 and have its effect.
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { helpExamples, startExample, type Lifetime, type Sandbox, type Started } from '../support/help-examples.ts'
import { effectOf } from './help-effects.ts'
import { Network } from '../support/network.ts'
import { findTool } from '../support/tools.ts'

const network = Network.create(3)
const root = mkdtempSync(join(tmpdir(), 'coppice-help-'))
const running: Started[] = []

interface Rule {
  readonly match: RegExp
  /** The first three are running clusters. `empty` has no data, and `stopped` a copy of one host's directory. */
  readonly where: 'dev' | 'secured' | 'degraded' | 'stopped' | 'empty'
  readonly lifetime?: Lifetime
  /** A command that brings about the state that the example presumes. */
  readonly before?: string
  /** The programs that have to run meanwhile. */
  readonly beside?: string | readonly string[]
  /** A word of the example that stands for an id or a time, and a command that prints the actual one. */
  readonly actual?: readonly [word: string, command: string]
}

const CONFIG_SERVER = 'coppice server configsvc --id c1 --listen 127.0.0.1:7101 --peers c1=127.0.0.1:7101 --data config'
const LEADER = `coppice elect scheduler --value ada -- sh -c 'echo "running: ada"; exec sleep 600'`
const ANYTHING_ELSE: Rule = { match: /./, where: 'dev' }
/** Examples run in the order of their rules, so that those that break up a cluster come last. */
const RULES: readonly Rule[] = [
  ANYTHING_ELSE,
  { match: /coppice (reconfigure|handover|replica) /, where: 'dev', before: 'coppice reconfigure --to r1,r2,r3' },
  { match: / -[wf]( |$)|coppice (kv watch|bench|sim) |--every /, where: 'dev', lifetime: 'continues' },
  { match: /coppice leader /, where: 'dev', beside: LEADER },
  { match: /coppice leader .* -w/, where: 'dev', lifetime: 'continues', beside: LEADER },
  {
    match: /coppice unlock /,
    where: 'dev',
    beside: `coppice lock nightly -- sh -c 'echo "running: job"; exec sleep 600'`,
    actual: ['4711', `coppice locks nightly | awk 'END { print $1 }'`],
  },
  {
    match: /coppice session revoke /,
    where: 'dev',
    beside: 'node session.mjs',
    actual: ['4711', `coppice session ls | awk 'END { print $1 }'`],
  },
  {
    match: /kv get greeting --at/,
    where: 'dev',
    before: 'coppice kv put greeting earlier',
    actual: ['10m', 'sleep 2; date -u +%FT%TZ; sleep 2; coppice kv put greeting later &> put.log'],
  },
  {
    match: /kv undo .*--to 10m/,
    where: 'dev',
    actual: ['10m', 'sleep 2; date -u +%FT%TZ; sleep 2; coppice kv put orders/mistake x &> put.log'],
  },
  { match: /coppice queue /, where: 'dev', beside: 'node session.mjs' },
  // The program's jobs would not run in a paused queue.
  { match: /coppice queue resume /, where: 'dev' },
  { match: /coppice kv purge-history /, where: 'dev' },
  { match: /coppice secure /, where: 'dev' },
  { match: /coppice chaos /, where: 'dev', before: 'coppice reconfigure --to r1,r2,r3' },
  { match: /coppice restart/, where: 'dev', before: 'coppice restart --dry-run' },
  { match: /coppice size \d/, where: 'dev', before: 'coppice status --check' },
  { match: /coppice group rm /, where: 'dev' },
  { match: /coppice host demote /, where: 'secured' },
  { match: /coppice host promote /, where: 'secured' },
  { match: /coppice (token|audit|certs|invite) |coppice doctor --data/, where: 'secured' },
  { match: /coppice host remove /, where: 'degraded', before: 'coppice host remove r3 --dry-run' },
  { match: /coppice join/, where: 'secured', lifetime: 'serves', before: 'coppice invite > join-line' },
  { match: /coppice (reset-cluster-id|recover) /, where: 'stopped' },
  { match: /coppice run /, where: 'stopped', lifetime: 'serves' },
  { match: /coppice restore /, where: 'empty' },
  { match: /coppice (dev|init|server)\b/, where: 'empty', lifetime: 'serves' },
  { match: /coppice server .*--(join|config) /, where: 'empty', lifetime: 'serves', beside: CONFIG_SERVER },
  {
    match: /coppice configsvc replace /,
    where: 'empty',
    beside: [CONFIG_SERVER, 'coppice server configsvc --id c4 --listen 10.0.0.9:7101 --join 10.0.0.1:7101 --data c4'],
  },
]
/** These need a service that the test does not have. */
const NOT_RUN = /s3:\/\//

const examples = helpExamples().filter((line) => !NOT_RUN.test(line))
const examplesIn = (where: Rule['where']) =>
  RULES.filter((rule) => rule.where === where).flatMap((rule) =>
    examples
      .filter((line) => RULES.findLast(({ match }) => match.test(line)) === rule)
      .map((line) => [line, rule] as const),
  )

const SEATS = `export * from '${fileURLToPath(new URL('../../../examples/machine/seats.mjs', import.meta.url))}'`
const CONNECT = `import { connect } from '${new URL('../../../packages/vkv/src/index.ts', import.meta.url)}'
const db = await connect('coppice://127.0.0.1:7101')`
/** Some examples name the log index 1042, so each put gets an index of its own. */
const ORDERS = `${CONNECT}
for (let i = 0; i < 1_100; i++) await db.kv.put('orders/' + i, 'photo')
await db.close()`
const SESSION = `${CONNECT}
await db.kv.put('bound/a', 'x', { session: await db.session() })
const mail = db.queue('mail', { attempts: 1 })
const worker = mail.work(() => Promise.reject(new Error('no such mailbox')))
await mail.enqueue({}, { id: 'bounced' })
await mail.enqueue({}, { id: 'welcome-7', delay: '1d' })
await worker.idle()
await worker.close()
console.log('running: session')
setInterval(() => {}, 1_000)`
const STAND_INS = {
  ssh: 'shift; exec sh -c "$*"',
  systemctl: 'exec coppice chaos kill "${2#coppice-}"',
  vi: 'echo edited >> "$1"',
  ...(findTool('jq') === undefined ? { jq: 'exec cat' } : {}),
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text, { mode: 0o755 })
}

/** A working directory with the files that examples name. */
function sandbox(host: number, env: Record<string, string> = {}): Sandbox {
  const cwd = mkdtempSync(join(root, 'cwd-'))
  for (const name of ['backup.sh', 'scheduler', 'deploy', 'only-one-of-us.sh'])
    write(join(cwd, name), `#!/bin/sh\necho "${name} ran with token $COPPICE_LOCK_TOKEN$COPPICE_LEADER_TOKEN"\n`)
  write(join(cwd, 'app.mjs'), 'console.log(`app.mjs ran with ${process.env.COPPICE_TOKEN.slice(0, 4)}`)')
  for (const name of ['root-etc/prometheus/prometheus.yml', '.config/fish/completions/other.fish'])
    write(join(cwd, name), '')
  write(join(cwd, 'logo.png'), 'image')
  write(join(cwd, 'seats.ts'), SEATS)
  write(join(cwd, 'session.mjs'), SESSION)
  write(join(cwd, 'order.json'), '{"then":[{"put":"order/1","value":"new"}]}')
  const PATH = `${join(root, 'bin')}${delimiter}${process.env['PATH']}`
  return { inNetwork: network!.on(host), cwd, dataDir: env['COPPICE_DATA'] ?? join(cwd, 'data'), env: { PATH, ...env } }
}

async function succeed(line: string, where: Sandbox): Promise<string> {
  const { code, output } = await startExample(line, 'exits', where)
  if (code !== 0) throw new Error(`${line}: ${output}`)
  return output
}

async function serve(line: string, where: Sandbox): Promise<Started> {
  const server = await startExample(line, 'serves', where)
  running.push(server)
  if (server.code !== undefined) throw new Error(`${line}: ${server.output}`)
  return server
}

const stopAll = () => Promise.all(running.splice(0).map((server) => server.stop()))

async function check(line: string, rule: Rule, where: Sandbox): Promise<void> {
  const { lifetime = 'exits', before, beside = [], actual } = rule
  if (before !== undefined) await until(before, () => succeed(before, where), 120_000)
  const effect = effectOf(line)
  if (effect.given !== undefined) await succeed(effect.given, where)
  const others: Started[] = []
  onTestFinished(async () => void (await Promise.all(others.map((other) => other.stop()))))
  for (const program of [beside].flat()) others.push(await serve(program, where))
  if (actual !== undefined) line = line.replace(actual[0], (await succeed(actual[1], where)).trim())
  const isJoin = /coppice join/.test(line)
  // A joining host has a directory of its own, and bash cannot evaluate the script for zsh.
  const dataDir = isJoin ? mkdtempSync(join(root, 'join-')) : where.dataDir
  const own = isJoin ? { ...where, dataDir, env: { ...where.env, COPPICE_DATA: dataDir } } : where
  const runnable = line.replace(/^eval "\$\((.* zsh)\)"$/, '$1')
  const example = await startExample(isJoin ? `${runnable} < join-line` : runnable, lifetime, own)
  running.push(example)
  if (lifetime === 'continues' && effect.prints !== undefined)
    await until(
      `the output of ${line}`,
      async () => {
        if (effect.meanwhile !== undefined) await succeed(effect.meanwhile, where)
        expect(example.output).toMatch(effect.prints!)
        return true
      },
      120_000,
    )
  const { code, output } = example
  await example.stop()
  const allowed = { exits: [0], continues: [undefined, 0], serves: [undefined] }[lifetime]
  expect(allowed, `exit code ${code}: ${output.slice(-1_000)}`).toContain(code)
  if (lifetime === 'serves') return
  if (effect.prints !== undefined) expect(output).toMatch(effect.prints)
  if (effect.leaves === undefined) return
  const [probe, state] = effect.leaves
  expect(await succeed(probe, own), probe).toMatch(state)
}

afterAll(async () => {
  await stopAll()
  network?.remove()
  rmSync(root, { recursive: true, force: true, maxRetries: 5 })
})

test('the help has examples', () => {
  expect(examples.length).toBeGreaterThan(100)
  expect(examples).toContain('coppice invite --machines 1 --data /var/lib/coppice')
})

describe.skipIf(network === undefined)('examples', () => {
  const [backupFile, devData, hostData] = ['monday.backup', 'dev', 'host-1'].map((name) => join(root, name)) as [
    string,
    string,
    string,
  ]

  describe('on a development cluster', () => {
    let dev: Sandbox
    beforeAll(async () => {
      for (const [name, script] of Object.entries(STAND_INS)) write(join(root, 'bin', name), `#!/bin/sh\n${script}\n`)
      dev = sandbox(1, { COPPICE_DATA: devData, COPPICE_TIMEOUT: '60s' })
      write(join(dev.cwd, 'orders.mjs'), ORDERS)
      for (let i = 0; i < 1_100; i++) write(join(dev.cwd, 'photos', String(i)), 'photo')
      await serve('coppice dev --config-servers 1 --spares 2', dev)
      await succeed('node orders.mjs && coppice kv put logo.png image', dev)
      await succeed('for key in users/0017 users/0018 a orders/42; do coppice kv put $key "value of $key"; done', dev)
      await succeed('coppice backup monday.backup', dev)
      renameSync(join(dev.cwd, 'monday.backup'), backupFile)
    }, 300_000)
    afterAll(stopAll, 180_000)
    test.each(examplesIn('dev'))('%s', (line, rule) => check(line, rule, dev))
  })

  describe('on a secured cluster', () => {
    let host: Sandbox
    beforeAll(async () => {
      host = sandbox(2, { COPPICE_DATA: hostData, COPPICE_TIMEOUT: '60s' })
      await serve('coppice init --listen 127.0.2.1', host)
      await until('a join line', () => succeed('coppice invite > join-line', host))
      for (const i of [2, 3])
        await serve(`coppice join --from join-line --listen 127.0.2.${i} --data ../host-${i}`, host)
      const hasGrown = async (): Promise<boolean> => {
        const { processes, members } = JSON.parse(await succeed('coppice status -o json', host))
        return processes.length === 6 && members.length === 3
      }
      await until('three hosts', hasGrown, 180_000)
    }, 400_000)
    afterAll(stopAll, 180_000)
    test.each(examplesIn('secured'))('%s', (line, rule) => check(line, rule, host))
  })

  test.each(examplesIn('stopped'))('%s', (line, rule) => {
    const where = sandbox(3)
    const copy = { recursive: true, filter: (path: string) => !/LOCK|lock\.held/.test(path) }
    cpSync(hostData, where.dataDir, copy)
    if (line.includes('./coppice-data')) cpSync(devData, join(where.cwd, 'coppice-data'), copy)
    // Nobody is at a terminal to confirm a recovery, which then runs the host's servers.
    if (!/coppice recover (?!.*--dry-run)/.test(line)) return check(line, rule, where)
    // The hosts were stopped together, so the group may have continued without this one for a moment.
    return check(
      `${line} --yes --allow-data-loss`,
      { ...rule, lifetime: line.includes('--data') ? 'serves' : 'exits' },
      where,
    )
  })

  describe('on the secured cluster without its third host', () => {
    let host: Sandbox
    beforeAll(async () => {
      host = sandbox(2, { COPPICE_DATA: hostData, COPPICE_TIMEOUT: '60s' })
      await Promise.all([1, 2].map((i) => serve(`coppice run --data ../host-${i}`, host)))
    }, 400_000)
    afterAll(stopAll, 180_000)
    test.each(examplesIn('degraded'))('%s', (line, rule) => check(line, rule, host))
  })

  test.each(examplesIn('empty'))('%s', (line, rule) => {
    const where = sandbox(3)
    cpSync(backupFile, join(where.cwd, 'monday.backup'))
    return check(line, rule, where)
  })
})
