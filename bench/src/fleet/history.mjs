// The cost of clients of one server that all need the history at once: resumed watches, lists of an old revision, and the
// watchers of a large delete. Each client opens a connection of its own.
import { writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import { note } from '../base/tool.ts'
import { figureOf, usageOf } from '../base/usage.ts'
import { until } from '../harness/kit.ts'
import { decode, endOf, frame, messagesTo } from './grpc-client.mjs'

const [RESUMED, LISTS, WATCHERS, DELETED] = [300, 24, 10, 200_000]
/** etcd accepts at most 128 steps in a transaction. */
const PUTS_PER_TXN = 125
const TIMEOUT_MS = 120_000

const times = (count, make) => Array.from({ length: count }, (_, i) => make(i))

export async function measureHistory({ system }) {
  const sessions = []
  const dial = () => clientOf(system.access, sessions)
  const writer = dial()
  const cpuMs = () => usageOf(system.pids()).cpuMs
  const isIdle = async () => {
    const before = cpuMs()
    // A replica that has become idle soon takes a snapshot, which belongs to the writes before.
    await sleep(5_000)
    return cpuMs() - before < 250
  }
  const stats = {}
  const measure = async (name, run) => {
    note(`measuring: ${name}`)
    await until('idle servers', isIdle, TIMEOUT_MS)
    // This resets the peak of a process's memory to its present size.
    for (const pid of system.pids()) writeFileSync(`/proc/${pid}/clear_refs`, '5')
    const [before, peaks] = [cpuMs(), system.pids().map(peakMiB)]
    await run()
    stats[`${name}, CPU ms`] = cpuMs() - before
    stats[`${name}, growth of a server, MiB`] = Math.max(...system.pids().map((pid, i) => peakMiB(pid) - peaks[i]))
    for (const session of sessions.splice(1)) session.destroy()
  }
  const untilAll = (watches, isDone) => until('the watches', () => watches.every(isDone), TIMEOUT_MS)

  const old = await writer.putMany(LISTS * 1_000, (i) => `quiet/${Math.floor(i / 1_000)}/${i}`, 200)
  await writer.putMany(100_000, (i) => `busy/${i % 1_000}`, 200)
  await writer.putMany(DELETED, (i) => `jobs/${i}`, 4)
  await writer.putMany(RESUMED, (i) => `node/${i}`, 200)
  const epochs = await system.epochs()
  await measure('resumed watches', () => {
    const watches = times(RESUMED, (i) => dial().watch({ 1: `node/${i}`, 3: old }))
    return untilAll(watches, ({ events }) => events === 1)
  })
  await measure('old lists', () => Promise.all(times(LISTS, (i) => dial().list(`quiet/${i}/`, old))))
  const jobs = { 1: 'jobs/', 2: endOf('jobs/') }
  const watches = times(WATCHERS, () => dial().watch(jobs))
  await untilAll(watches, ({ isCreated }) => isCreated)
  await measure('watched delete', async () => {
    // On a slow host the call may time out although it is applied, which the watchers show.
    await writer.call('KV/DeleteRange', frame(jobs)).catch((error) => note(error.message))
    await untilAll(watches, ({ events }) => events === DELETED)
  })
  sessions[0].destroy()
  return { ...stats, 'further failovers': (await system.epochs()) - epochs }
}

function peakMiB(pid) {
  return figureOf(pid, 'status', 'VmHWM') / 1_024
}

function clientOf({ addresses, tls, token }, sessions) {
  // The servers are this benchmark's own, and etcd signs its certificates itself.
  const session = connect(`${tls ? 'https' : 'http'}://${addresses[0]}`, { rejectUnauthorized: false })
  sessions.push(session)
  const open = (path, onMessage) => {
    const headers = { ':method': 'POST', ':path': `/etcdserverpb.${path}`, 'content-type': 'application/grpc' }
    return session.request({ ...headers, te: 'trailers', ...(token && { token }) }).on('data', messagesTo(onMessage))
  }
  const call = (path, request) =>
    new Promise((resolve, reject) =>
      open(path, resolve)
        .on('close', () => reject(new Error(`${path} has failed`)))
        .end(request),
    )
  return {
    call,
    /** Returns the last revision. */
    async putMany(count, keyOf, valueBytes) {
      let [next, revision] = [0, 0]
      const putSome = async () => {
        while (next < count) {
          const steps = times(Math.min(PUTS_PER_TXN, count - next), () => ({
            2: { 1: keyOf(next++), 2: 'x'.repeat(valueBytes) },
          }))
          const response = await call('KV/Txn', frame({ 2: steps }))
          revision = Math.max(revision, decode(response[1][0])[3][0])
        }
      }
      await Promise.all(times(8, putSome))
      return revision
    },
    watch(request) {
      const watch = { isCreated: false, events: 0 }
      open('Watch/Watch', (response) => {
        watch.isCreated = true
        watch.events += response[11]?.length ?? 0
      }).write(frame({ 1: request }))
      return watch
    },
    async list(prefix, revision) {
      for (let key = prefix; ;) {
        const { 2: kvs, 3: more } = await call('KV/Range', frame({ 1: key, 2: endOf(prefix), 3: 100, 4: revision }))
        if (more === undefined) return
        key = `${decode(kvs.at(-1))[1][0]}\0`
      }
    },
  }
}
