// Directed scenarios in which workers run jobs while members fail, and restart from snapshots, or while space runs out.
import { check } from '@coppice/sim/internal/kit'
import { Db } from '@coppice/vkv/core'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

const scenario = (name: string, valueFiles: boolean): Scenario =>
  scripted(
    name,
    async (s) => {
      const untilCompletions = async (count = 25): Promise<void> => {
        const enough = s.w.queues.completed + count
        check(await s.until(() => s.w.queues.completed >= enough, 20_000), 'I10', () => 'no job is completed')
      }
      const [primary, backup] = s.members
      for (const member of [backup!, primary!]) {
        await untilCompletions()
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      // Each pause suspends the workers' sessions in the middle of their jobs, and the store then keeps those sessions.
      for (let i = 0; i < 8; i++) {
        await untilCompletions(8)
        for (const member of s.members) member.pause(1_200)
      }
      await untilCompletions()
    },
    { queues: true, clients: 1, valueFiles, snapshotEveryBytes: 10_000, minLogBytesKept: 0, healMs: 50_000 },
  )

const JOBS = 20
const QUOTA_BYTES = 8_000
/** With the clients of other quotas, the group switches to a format that has queues. */
const WITH_QUOTAS = { quotas: true }

/** Returns a queue with ready jobs, each of which has one attempt. */
async function filledQueue(s: Script) {
  const db = new Db(s.client('worker').clerk, { text: s.c.text })
  const queue = db.queue<number>('app/mail', { attempts: 1 })
  await Promise.all(Array.from({ length: JOBS }, (_, i) => queue.enqueue(i)))
  return { db, queue }
}

const failAtLength = (): Promise<never> => Promise.reject(new Error('503 '.repeat(500)))

export const FULL_QUEUE_SCENARIOS: readonly Scenario[] = [
  // Q12: the errors of all jobs would be twice the quota. The next primary must have the same cut errors.
  scripted(
    'errors-of-jobs-fill-a-quota',
    async (s) => {
      const { db, queue } = await filledQueue(s)
      await db.quotas.set('app/', QUOTA_BYTES)
      const worker = queue.work(failAtLength, { concurrency: 4, onError: () => undefined })
      await worker.idle()
      await worker.close()
      s.members[0]!.crash()
      const quota = (await db.quotas.list()).find(({ prefix }) => prefix === 'app/')
      check(quota!.used <= QUOTA_BYTES, 'quota', () => `errors have taken the quota to ${quota!.used} bytes`)
      const told = (await queue.jobs().toArray()).filter(
        ({ state, error }) => state === 'dead' && error!.includes('503'),
      )
      check(told.length === JOBS, 'queue', () => `${told.length} jobs are dead with the start of their error`)
    },
    WITH_QUOTAS,
  ),
  // Q12: in a full group, a third of the jobs fail, a third write less than they free, and a third write more.
  scripted(
    'jobs-end-in-a-full-group',
    async (s) => {
      const { db, queue } = await filledQueue(s)
      for (const member of s.members) member.freeDiskBytes = 1_000_000
      await s.sleep(1_500)
      const worker = queue.work(
        ({ data, complete }) =>
          data % 3 === 0
            ? failAtLength()
            : complete(db.kv.txn().put(`sent/${data}`, 'x'.repeat(data % 3 === 1 ? 9 : 450))),
        { concurrency: JOBS, onError: () => undefined },
      )
      await s.sleep(1_000)
      await worker.close()
      const jobs = await queue.jobs().toArray()
      for (let i = 0; i < JOBS; i++) {
        const [job, sent] = [jobs.find(({ data }) => data === i), await db.kv.get(`sent/${i}`)]
        const isRight = [
          job?.state === 'dead' && job.error!.includes('no room'),
          job === undefined && sent !== undefined,
          job?.attempt === 0 && sent === undefined,
        ][i % 3]!
        check(isRight, 'disk', () => `job ${i} has written ${sent?.length} bytes, and is ${JSON.stringify(job)}`)
      }
    },
    WITH_QUOTAS,
  ),
]

export const QUEUE_SCENARIOS: readonly Scenario[] = [
  scenario('jobs-are-run', false),
  scenario('jobs-in-value-files', true),
]
