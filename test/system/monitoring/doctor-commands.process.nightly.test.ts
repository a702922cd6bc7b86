// Provokes one fault after the other in an additional group, and runs the commands that doctor prints for it. They must
// succeed as printed, cure the fault, and change no other group.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { runShell } from '../support/shell.ts'

let cluster: Cluster
beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  await coppice('group create orders')
  await coppice('kv put paid yes --group orders')
}, 180_000)
afterAll(() => cluster?.stop())

async function succeed(line: string): Promise<string> {
  const { code, out, err } = await runShell(line, { env: { COPPICE_TIMEOUT: '60s' } })
  expect([line, code, code === 0 ? '' : err]).toEqual([line, 0, ''])
  return out
}

const coppice = (args: string): Promise<string> => succeed(`coppice ${args} --config ${cluster.addresses.join()}`)
const membersOf = async (group: string): Promise<string[]> =>
  JSON.parse(await coppice(`status -o json --group ${group}`)).members

interface Finding {
  readonly name: string
  readonly cause: string
  readonly commands: readonly string[]
}

/** Waits for a finding of this kind that offers commands, and runs them. */
async function followAdvice(name: string, cause: RegExp, options = ''): Promise<readonly string[]> {
  const { commands } = await until(
    `the finding ${name}`,
    async () => {
      const { out } = await runShell(`coppice doctor -o json --config ${cluster.addresses.join()} ${options}`)
      const found = (JSON.parse(out).findings as Finding[]).find(
        (each) => each.name === name && cause.test(each.cause) && each.commands.length > 0,
      )
      if (found === undefined) throw new Error(out)
      return found
    },
    120_000,
  )
  for (const command of commands) await succeed(command)
  return commands
}

const untilComplete = () =>
  until(
    'three members in both groups',
    async () =>
      JSON.parse(await coppice('group ls -o json')).every(({ serving }: { serving: number }) => serving === 3),
    120_000,
  )

test('the printed command adds members to a group with a single copy', async () => {
  const { undo } = JSON.parse(await coppice('reconfigure --to r1 --group orders -o json'))
  expect(undo).toMatch(/ --group orders --config /)
  expect(await followAdvice('redundancy', /r1 holds the only copy/)).toEqual([
    expect.stringMatching(/^coppice replica add r\d r\d --group orders --config /),
  ])
  expect(await membersOf('orders')).toHaveLength(3)
})

test('the printed command resumes a paused replica', async () => {
  const r3 = cluster.byId('r3')
  r3.signal('SIGSTOP')
  await followAdvice('members', /stopped by a signal/, `--data ${r3.dataDir}`)
  await untilComplete()
})

test('the printed commands let members that have lost their data join again', async () => {
  const two = ['r2', 'r3'].map((id) => cluster.byId(id))
  // With one member gone first, the group would continue without it and not list it as a member.
  const [config] = cluster.configServers
  await config!.kill()
  await Promise.all(two.map((replica) => replica.kill()))
  for (const { dataDir } of two) rmSync(join(dataDir, 'groups'), { recursive: true })
  await Promise.all([config!, ...two].map((server) => server.start()))
  await until(
    'an answer from every replica of the group',
    async () => JSON.parse(await coppice('status -o json --group orders')).unreachable.length === 0,
  )
  await followAdvice('lost-data', /member of group orders/)
  await untilComplete()
  expect(await coppice('kv get paid --group orders')).toBe('yes')
})

test('the printed commands extend a group to a replica, and move a distant primary', async () => {
  const flags = ['--config', cluster.addresses.join(), '--zone', 'east', '--no-adopt-groups']
  const r4 = cluster.addServer('r4', await freeAddress(), flags)
  await r4.start()
  await followAdvice('groups', /r4 does not host group orders/)
  await until('r4 as a member', () => coppice('reconfigure --to r1,r2,r4 --group orders'))
  const db = await connect(cluster.addresses, { group: 'orders', zone: 'east', timeout: '60s' })
  await followAdviceWhileWriting(() => Promise.all(Array.from({ length: 200 }, (_, i) => db.kv.put(`k${i}`, 'v'))))
  await db.close()
  expect((await membersOf('orders'))[0]).toBe('r4')
})

/** The primary counts writes only since its election, which a busy machine may repeat. */
async function followAdviceWhileWriting(write: () => Promise<unknown>): Promise<void> {
  let isDone = false
  const writing = until('the end of the advice', async () => (await write()) && isDone, 170_000)
  await followAdvice('far-primary', /of group orders/).finally(() => (isDone = true))
  await writing
}

test('the printed commands resume groups that lost too many members, and keep their target size', async () => {
  await coppice('reconfigure --to r1,r2,r3 --group orders')
  await until('the same members in main', () => coppice('reconfigure --to r1,r2,r3'))
  await cluster.byId('r4').stop()
  await Promise.all(['r2', 'r3'].map((id) => cluster.byId(id).kill()))
  expect((await runShell(`coppice status --check --config ${cluster.addresses.join()}`)).code).toBe(4)
  const report = await until('the reason of the config leader', async () => {
    const { out } = await runShell(`coppice doctor -o json --config ${cluster.addresses.join()}`)
    return /The config leader reports: only r1 is healthy[^"]*/.exec(out)?.[0]
  })
  // A second remedy would compete with that of the finding, and would lower the target size.
  expect(report).not.toContain('reconfigure')
  await followAdvice('members', /group orders is stopped/)
  await coppice('kv put shipped yes --group orders')
  await coppice('status --check')
  const groups = JSON.parse(await coppice('group ls -o json'))
  expect(groups).toMatchObject([
    { group: 'main', serving: 1, wanted: 3 },
    { group: 'orders', serving: 1, wanted: 3 },
  ])
})
