// `coppice restart` replaces every process of a cluster under load without a failed call, and leaves an unhealthy
// cluster alone.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connectAdmin, type AdminClient } from '@coppice/clerk'
import { connect, type Db } from '@coppice/vkv'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

const dev = Host.dev()
let db: Db
let admin: AdminClient

beforeAll(async () => {
  await dev.start(['--spares', '0'])
  const addresses = dev.clusterJson.configServers.map(({ address }) => address)
  db = await connect(addresses, { timeout: '30s' })
  admin = connectAdmin(addresses, { timeout: '30s' })
})
afterAll(async () => {
  admin?.close()
  await db?.close()
  await dev.remove()
})

function pidById(): Map<string, number> {
  return new Map(dev.servers.map(({ id, pid }) => [id, pid]))
}
/** Waits for all three: a stall may just have caused a failover. */
function members(): Promise<readonly string[]> {
  return until('three members', async () => {
    const { state } = await admin.getGroup()
    return state.members.length === 3 && state.members
  })
}

/** The problems in the next update of the dashboard. */
async function dashboardProblems(): Promise<string[]> {
  const { body } = await fetch(`http://${dev.clusterJson.configServers[0]!.address}/page/look`)
  let text = ''
  for await (const part of body!) {
    text += Buffer.from(part).toString()
    const update = /^data: (.*)\n/m.exec(text)
    if (update !== null) return JSON.parse(update[1]!).problems
  }
  throw new Error(`the dashboard sent no update: ${text}`)
}

test('a dry run prints the plan and restarts nothing', async () => {
  const before = pidById()
  const [primary, ...backups] = await members()
  const { code, out } = await dev.coppice(['restart', '--dry-run', '-o', 'json'])
  expect(code).toBe(0)
  const { steps } = JSON.parse(out) as { steps: { action: string; id: string; part: string; to: string | null }[] }
  expect(steps.map(({ part }) => part).slice(0, 3)).toEqual(['config server', 'config server', 'config leader'])
  expect(steps.slice(3)).toEqual([
    ...backups.sort().map((id) => ({ action: 'restart', id, part: 'backup', to: null })),
    { action: 'handover', id: primary, part: 'primary', to: expect.stringMatching(/^r\d$/) },
    { action: 'restart', id: primary, part: 'primary', to: null },
  ])
  expect(pidById()).toEqual(before)
})

test('a restart of the whole cluster under load fails no call', async () => {
  const load = new Load(db, 'rolled', 64, [db, db])
  await load.moreWrites()
  const before = pidById()
  const { epoch } = (await admin.getGroup()).state
  const { code, out, err } = await dev.coppice(['restart', '-o', 'json'])
  expect(code, err).toBe(0)
  await load.moreWrites()
  await load.finish()
  expect(load.unknown).toBe(0)
  for (const { id, pid } of dev.servers) expect([id, pid]).not.toEqual([id, before.get(id)])
  const { steps } = JSON.parse(out) as {
    steps: { action: string; id: string; part: string }[]
  }
  const restarts = steps.filter(({ action }) => action === 'restart')
  expect(restarts.map(({ id }) => id).sort()).toEqual([...before.keys()].sort())
  expect(restarts.map(({ part }) => part)).not.toContain('primary')
  // There is one handover, unless a stall has caused a failover, which can move the primary too.
  const { history } = (await admin.getGroup()).state
  if (!history.some((each) => each.epoch > epoch && each.cause === 'failover'))
    expect(steps).toHaveLength(before.size + 1)
})

test('a concurrent restart is refused', async () => {
  const [backup] = (await members()).slice(1)
  // The first restart waits in its step until the second one has ended.
  const [begun, proceed] = [join(dev.dataDir, 'begun'), join(dev.dataDir, 'proceed')]
  const exec = `echo {id} > '${begun}'; until [ -e '${proceed}' ]; do sleep 0.1; done; kill ${pidById().get(backup!)}`
  const first = dev.coppice(['restart', backup!, '--exec', exec])
  const second = await until('step of the first restart', () => existsSync(begun))
    .then(() => dev.coppice(['restart', backup!]))
    .finally(() => writeFileSync(proceed, ''))
  expect(await first).toMatchObject({ code: 0 })
  expect(second).toMatchObject({
    code: 4,
    err: expect.stringContaining('another "coppice restart" of this group is in progress'),
  })
})

test('a failing --exec command stops the restart, which says how to continue', async () => {
  const before = pidById()
  const { code, err } = await dev.coppice(['restart', '--exec', 'echo cannot {id} >&2; exit 3'])
  expect(code).toBe(1)
  expect(err).toContain('exit code 3')
  expect(err).toContain('continue with: coppice restart c')
  expect(err.match(/cannot/g)).toHaveLength(2) // by the command, and in the message
  expect(pidById()).toEqual(before)
})

test('an --exec command that does not restart its server is noticed', async () => {
  // A primary would first have to hand over within the two seconds.
  const [, backup] = await members()
  const { code, err } = await dev.coppice(['restart', backup!, '--exec', ': {id}', '--within', '2s'])
  expect(code).toBe(1)
  expect(err).toContain(`${backup} has not exited`)
})

test('--exec restarts only the named servers', async () => {
  const before = pidById()
  const [, backup] = await members()
  const script = `process.kill(JSON.parse(require('fs').readFileSync(process.argv[1])).replicas.find(r => r.id === process.argv[2]).pid, 'SIGTERM')`
  const exec = `node -e "${script}" ${dev.dataDir}/cluster.json {id}`
  const { code, err } = await dev.coppice(['restart', backup!, '--exec', exec])
  expect(code, err).toBe(0)
  const changed = dev.servers.filter(({ id, pid }) => before.get(id) !== pid)
  expect(changed.map(({ id }) => id)).toEqual([backup])
})

test('unknown servers and unusable commands are refused by name', async () => {
  expect(await dev.coppice(['restart', 'r9'])).toMatchObject({
    code: 3,
    err: expect.stringContaining('no server named r9'),
  })
  expect(await dev.coppice(['restart', '--exec', 'reboot'])).toMatchObject({ code: 2 })
  // Another cluster than the one of `coppice dev`.
  expect(await runCommand(['restart', '--config', '127.0.0.1:1'])).toMatchObject({
    code: 2,
    err: expect.stringContaining('--exec'),
  })
})

test('restart refuses an unhealthy cluster for the problem that status, doctor and the dashboard report', async () => {
  expect((await dev.coppice(['chaos', 'kill', 'c3', '--no-restart'])).code).toBe(0)
  const before = pidById()
  const effect =
    '2 of 3 config servers are up (c1, c2), which is a quorum, but one more failure stops the config service'
  const problem = `c3 does not answer. ${effect}. A killed server is restarted automatically, unless it is kept down. To resume it: "coppice chaos resume c3`
  const json = async (command: string) => JSON.parse((await dev.coppice([command, '-o', 'json'])).out)
  await expect.poll(async () => (await json('status')).problems).toContainEqual(expect.stringContaining(problem))
  await expect.poll(dashboardProblems).toContainEqual(expect.stringContaining(problem))
  const finding = expect.objectContaining({ cause: expect.stringContaining('c3 does not answer'), effect })
  await expect.poll(() => json('doctor')).toMatchObject({ healthy: false, findings: expect.arrayContaining([finding]) })
  const { code, err } = await dev.coppice(['restart', '--timeout', '5s'])
  expect(code).toBe(4)
  expect(err).toContain('nothing was restarted')
  expect(err).toContain(problem)
  const after = pidById()
  for (const [id, pid] of before) if (id !== 'c3') expect(after.get(id)).toBe(pid)
  expect((await dev.coppice(['chaos', 'resume', 'c3'])).code).toBe(0)
  await until('start of c3', () => (pidById().get('c3') ?? 0) > 0)
})
