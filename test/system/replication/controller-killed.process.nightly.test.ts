// The config leader is killed with kill -9 at each step of a reconfiguration, as its log tells that
// it has come there. The next leader goes on by itself: no call fails, the group serves a newer
// epoch, and the operator's request gets one answer.
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import type { Host } from '../../kit/host.ts'
import { within } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

const STEPS = ['reserve', 'prepare', 'seal', 'enter', 'relinquish', 'activate']
let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start()
  db = await cluster.connect()
})
afterAll(() => cluster?.stop())

test.each(STEPS)('the next config leader completes a change whose leader is killed at the step %s', async (step) => {
  const reader = await cluster.connect()
  const load = new Load(db, `killed at ${step}`, 16, [reader])
  await load.moreWrites()
  await cluster.whole()
  const { epoch, members, spares } = await cluster.settled()
  // Every step is taken: the spare comes in as primary, the present primary leaves.
  const to = [spares[0]!, members[1]!, members[2]!]
  const killed = killAt(step)
  const answer = cluster.admin.reconfigure(to, `killed-at-${step}`)
  const dead = await killed
  const result = await answer
  await load.moreWrites()
  await dead.start()
  const now = await cluster.whole()
  expect(now).toBeGreaterThan(epoch)
  // Whether the attempt was finished or begun anew, what was answered is what happened.
  expect(result, result.message).toMatchObject({ ok: true })
  const { history } = (await cluster.view()).state
  expect(history.find((e) => e.epoch === result.epoch)?.members).toEqual(to)
  await load.finish()
})

/**
 * kill -9 of the config server whose log first tells of this step; resolves with it once it is
 * gone.
 */
async function killAt(step: string): Promise<Host> {
  const dead = new Promise<Host>((resolve) => {
    for (const server of cluster.configServers) {
      server.onEvent = ({ event, step: reached }) => {
        if (event !== 'attemptStep' || reached !== step) return
        for (const other of cluster.configServers) other.onEvent = undefined
        void server.kill().then(() => resolve(server))
      }
    }
  })
  return within(`step ${step}`, dead)
}
