// Everyday tasks, typed as a user of etcdctl or consul would guess them. Each one works, or its error names a command
// or flag that does. A task is judged by its effect.
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND, endOf, withoutSettings, type Ran } from '../../kit/command.mjs'
import { pause, until } from '../../kit/index.mjs'

let cluster: Cluster
let db: Db
const cwd = mkdtempSync(join(tmpdir(), 'coppice-everyday-'))

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  db = await cluster.connect()
  await Promise.all([db.kv.put('app/a', 'one'), db.kv.put('app/b', 'two\nlines'), db.kv.put('other', 'x')])
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(cwd, { recursive: true, force: true })
})

function shell(line: string, settings: Record<string, string> = {}): Promise<Ran> {
  const env = { ...withoutSettings(), NODE: process.execPath, COMMAND, COPPICE_CONFIG: cluster.addresses.join(',') }
  const script = `coppice() { "$NODE" "$COMMAND" "$@"; }; ${line}`
  const child = spawn('sh', ['-c', script], { cwd, env: { ...env, NO_COLOR: '1', ...settings } })
  child.stdin.end()
  return endOf(child)
}

/** Types a command. If `meant` is given, the command must fail with hints that name its words, and `meant` is typed next. */
async function guess(args: string, meant?: string): Promise<string> {
  const first = await shell(`coppice ${args}`)
  if (meant !== undefined) {
    const hints = first.err.match(/(?<=^try: coppice |^in place of \S+ write ).*/gm) ?? []
    expect([first.code, hints.length > 0], first.err).toEqual([2, true])
    for (const word of hints.join(' ').match(/(?<!\S)[a-z-]+(?!\S)/g)!) expect(meant.split(' ')).toContain(word)
  }
  const { code, out, err } = meant === undefined ? first : await shell(`coppice ${meant}`)
  expect(code, err).toBe(0)
  return out
}

describe('a guess', () => {
  test.each([
    ['get app/a', 'kv get app/a', /^one$/],
    ['get app/ --prefix', 'kv get app/ --prefix', /^app\/a\tone\napp\/b\ttwo\\(n|x0a)lines\n$/],
    ['kv get -recurse app/', 'kv get --prefix app/', /^app\/a\tone\napp\/b\t/],
    ['get --prefix --keys-only app/', 'kv ls app/', /^app\/a\napp\/b\n$/],
    ['kv list --prefix app/', undefined, /^app\/a\napp\/b\n$/],
    ['get app/ --prefix --count-only -w json', 'kv count app/ -o json', /^\{"count":2\}\n$/],
    ['member list', 'status', /r\d .*primary/],
    ['endpoint health', 'status --check', /./],
    ['version', undefined, /^\d+\.\d+\.\d+\n$/],
  ])('%s prints what was asked for', async (args, meant, output) => {
    expect(await guess(args, meant)).toMatch(output)
  })

  test('put writes a key', async () => {
    await guess(`put greeting "it's me"`, `kv put greeting "it's me"`)
    expect(await db.kv.get('greeting')).toBe("it's me")
  })

  test('kv put -cas writes only over the given version', async () => {
    const { version } = await db.kv.put('cas', 'old')
    await guess(`kv put -cas -modify-index=${version} cas new`, `kv put cas new --if-version ${version}`)
    expect(await db.kv.get('cas')).toBe('new')
  })

  test('kv delete deletes a key', async () => {
    await db.kv.put('doomed', 'x')
    await guess('kv delete doomed')
    expect(await db.kv.get('doomed')).toBeUndefined()
  })

  test('del --prefix deletes only the keys of the prefix', async () => {
    await Promise.all(['tmp/1', 'tmp/2', 'tmq'].map((key) => db.kv.put(key, 'x')))
    await guess('del tmp/ --prefix', 'kv del tmp/ --prefix')
    expect([await db.kv.count({ prefix: 'tmp/' }), await db.kv.get('tmq')]).toEqual([0, 'x'])
  })

  test('get --rev reads a past version', async () => {
    const { version } = await db.kv.put('revised', 'old')
    await db.kv.put('revised', 'new')
    expect(await guess(`get revised --rev=${version}`, `kv get revised --at ${version}`)).toBe('old')
  })

  test('kv get --at reads the value at a timestamp', async () => {
    await db.kv.put('dated', 'old')
    // The timestamp lies between the writes, with room for the time that the request takes.
    await pause(100)
    const timestamp = new Date().toISOString()
    await pause(1_500)
    await db.kv.put('dated', 'new')
    expect(await guess(`kv get dated --at ${timestamp}`)).toBe('old')
  })

  test('kv watch --prefix prints the changes of a prefix', async () => {
    const { version } = await db.kv.put('feed/0', 'first')
    let out: string | undefined
    const watching = guess(`kv watch feed/ --prefix --from ${version} | head -n 1`).then((text) => (out = text))
    // The watch ends at the first change that it cannot print.
    await until('the end of the watch', async () => (await db.kv.put('feed/1', 'more')) && out !== undefined)
    expect(await watching).toMatch(/put +feed\/0 first\n$/)
  })

  test('snapshot save writes a backup, and snapshot status describes it', async () => {
    await guess('snapshot save monday.db', 'backup monday.db')
    expect(await guess('snapshot status monday.db -w json', 'backup inspect monday.db -o json')).toContain('"main"')
  })

  test('backup list lists backups, and writes no file', async () => {
    const before = readdirSync(cwd)
    const listed = await shell('coppice backup list', { COPPICE_BACKUP_TO: cwd })
    expect(listed).toEqual(await shell('coppice backup ls', { COPPICE_BACKUP_TO: cwd }))
    expect(readdirSync(cwd)).toEqual(before)
  })

  test('lease list shows a session, and session destroy deletes its keys', async () => {
    const session = await db.session({ name: 'worker' })
    await db.kv.put('bound', 'x', { session })
    expect(await guess('lease list', 'session ls')).toContain('worker')
    await guess(`session destroy ${session.id}`, `session revoke ${session.id}`)
    expect(await db.kv.get('bound')).toBeUndefined()
  })

  test("lease revoke with etcdctl's ID ends that lease, and not the session with the same digits", async () => {
    await using other = await db.session({ name: 'bystander' })
    const lease = String(other.id).padStart(16, '0')
    const body = JSON.stringify({ ID: String(BigInt(`0x${lease}`)), TTL: 300 })
    const granted = await fetch(`http://${cluster.replicas[0]!.address}/v3/lease/grant`, { method: 'POST', body })
    expect(granted.status).toBe(200)
    await guess(`lease revoke ${lease}`, `session revoke --lease ${lease}`)
    const names = []
    for await (const { name } of db.sessions()) names.push(name)
    expect(names).toEqual(['bystander'])
  })

  test('kv put with @FILE stores nothing, and says how to store the file', async () => {
    expect(await shell('touch data && coppice kv put at @data')).toMatchObject({
      code: 2,
      err: expect.stringContaining('stdin'),
    })
    expect(await db.kv.has('at')).toBe(false)
  })

  test('lock --wait 0s runs the job if the lock is free, and only then', async () => {
    const lock = await db.lock('cron')
    expect((await shell('coppice lock cron --wait 0s -- touch ran')).code).toBe(4)
    expect(existsSync(join(cwd, 'ran'))).toBe(false)
    expect(await guess('lock list', 'locks')).toContain('cron')
    await lock.release()
    await guess('lock cron --wait 0s -- touch ran')
    expect(existsSync(join(cwd, 'ran'))).toBe(true)
  })
})

test('locks lists the holders of a semaphore, and unlock releases one at a time', async () => {
  const pool = db.semaphore('pool', { limit: 3 })
  await pool.acquire({ owner: 'ada', weight: 2 })
  const second = await pool.acquire({ owner: 'bob' })
  // As in earlier releases, each permit is listed under the name of its lock.
  expect((await guess('locks po')).split('\n').slice(1, -1)).toEqual([
    expect.stringMatching(/ pool\/permit\/1-of-3-\w+, bob \(semaphore pool: weight 1, 3 of 3 in use, 0 waiting\)$/),
    expect.stringMatching(/ pool\/permit\/2-of-3-\w+, ada \(semaphore pool: weight 2, 3 of 3 in use, 0 waiting\)$/),
  ])
  expect(await shell('coppice unlock pool -o json')).toMatchObject({
    code: 4,
    out: '{"name":"pool","released":false}\n',
  })
  const refused = await shell('coppice unlock pool')
  expect(refused.code).toBe(4)
  expect((await shell(/^ +(coppice unlock .*)$/m.exec(refused.err)![1]!)).code).toBe(0)
  expect(JSON.parse(await guess('locks pool -o json'))).toMatchObject({
    locks: [{ name: expect.stringContaining('pool/permit/') as string, token: second.token }],
    semaphores: [{ name: 'pool', limit: 3, weight: 1, holders: [{ owner: 'bob', token: second.token }] }],
  })
  await guess('unlock pool')
  expect(await guess('locks pool -o json')).toBe('{"locks":[]}\n')
})

test('a duration without a unit is refused, and nothing is written', async () => {
  const dir = mkdtempSync(join(cwd, 'settings-'))
  writeFileSync(join(dir, 'txn.json'), '{"then":[{"put":"brief","value":"y","ttl":60}]}')
  expect(await shell('coppice kv put brief x --ttl 60')).toMatchObject({ code: 2, err: expect.stringContaining('60s') })
  expect(await shell('coppice kv put brief x', { COPPICE_TIMEOUT: '50000' })).toMatchObject({ code: 2 })
  expect(await shell('coppice txn "$DIR/txn.json"', { DIR: dir })).toMatchObject({ code: 2 })
  expect(await db.kv.has('brief')).toBe(false)
})

test('with JSON output, the refusal of a doubtful line is one JSON text', async () => {
  const { code, err } = await shell("coppice kv ls 'app/*' -o json")
  expect(code).toBe(2)
  expect(JSON.parse(err)).toMatchObject({ error: { exitCode: 2 } })
})

test('kv get --prefix gives exact values in JSON, and exits with 3 if there is no key', async () => {
  expect(JSON.parse(await guess('kv get --prefix app/b -o json'))).toMatchObject({
    keys: [{ key: 'app/b', value: 'two\nlines' }],
    more: false,
  })
  expect(await shell('coppice kv get --prefix none/')).toMatchObject({ code: 3, out: '' })
})
