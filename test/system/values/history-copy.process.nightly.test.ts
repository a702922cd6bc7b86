// New members copy a history of large values, from this release and from the last. The tests run in order, on one cluster.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Db } from '@coppice/vkv'
import { purgeHistory } from '@coppice/vkv/internal'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { countOf, makeMembers, mibOf, upTo, ValueModel } from '../support/large-values.ts'
import { RELEASES, unpackPackages } from '../../released/archive.mjs'

const LAST = RELEASES.at(-1)!
const dir = mkdtempSync(join(tmpdir(), 'coppice-history-copy-'))
/** A long value takes several chunks. */
const models = [new ValueModel(20_000), new ValueModel(900_000, 'long/')] as const
let cluster: Cluster
let db: Db
let released: string

beforeAll(async () => {
  released = join(unpackPackages(dir, LAST), '@coppice/cli/dist/main.js')
  const replicaFlags = ['--hold-version', LAST, '--value-cache', '2MiB']
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1, replicaFlags })
  db = await cluster.connect({ timeout: '60s' })
  const { version } = await db.kv.put('first', '')
  for (const count of [1_500, 1_000, 500]) {
    await models[0].write(db, upTo(count))
    await models[1].write(db, upTo(count / 100))
  }
  // This removes the log, but none of the values.
  await purgeHistory(db, version)
  await until('the end of the log', () => countOf(cluster.byId('r1'), 'logCut') > 0)
}, 300_000)
afterAll(async () => {
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

const namesIn = ({ dataDir }: Host, name: string) => readdirSync(join(dataDir, name))
const storedMib = (replica: Host) => mibOf(replica, 'values') + mibOf(replica, 'journal')

/** Makes a new replica the only member, and stops the others. */
async function moveTo(id: string, command: string, meanwhile?: (replica: Host) => Promise<void>) {
  const replica = await cluster.addReplica(id)
  replica.command = command
  await replica.start()
  await Promise.all([makeMembers(cluster, id), meanwhile?.(replica)])
  await Promise.all(cluster.replicas.filter((each) => each !== replica).map((each) => each.kill()))
  return replica
}

async function expectWholeHistory(replica: Host): Promise<void> {
  for (const { history, valueOf } of models)
    for (const { key, write, version } of history)
      expect((await db.kv.get(key, { at: version })) === valueOf(write), `${key} at ${version}`).toBe(true)
  expect(['historyDamaged', 'historyLost', 'historyNotCopied'].filter((name) => countOf(replica, name) > 0)).toEqual([])
}

test('a new member stores each value of the history once, although it is killed during the copy', async () => {
  const replica = await moveTo('r2', COMMAND, async (copying) => {
    await until('a snapshot', () => countOf(copying, 'transferDone') > 0)
    await until('a span', () => namesIn(copying, 'journal').length > 2)
    await copying.kill()
    await copying.start()
  })
  expect(storedMib(replica)).toBeLessThan(1.2 * storedMib(cluster.byId('r1')))
  await replica.kill()
  await replica.start()
  await expectWholeHistory(replica)
})

test('the last release opens that history', async () => {
  const replica = cluster.byId('r2')
  await until('a snapshot after the copy', () => namesIn(replica, 'values').every((name) => name.endsWith('.values')))
  await cluster.upgrade('r2', released)
  await expectWholeHistory(replica)
})

test('the history reaches a member of this release from the last one, and back', async () => {
  await expectWholeHistory(await moveTo('r3', COMMAND))
  await expectWholeHistory(await moveTo('r4', released))
})
