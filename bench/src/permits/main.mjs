// Compares an uncontended permit with an uncontended lock: the median time to acquire and release each, in alternation.
// Starts its own cluster. --held keeps that many other permits of the semaphore in use.
//
//   npm run bench -- permits [--seconds 15] [--held 0]
import { optionsOf, runTool, UsageError } from '../base/tool.ts'
import { startCoppice } from '../harness/coppice.ts'
import { connect } from '../harness/sdk.ts'

await runTool(async (atEnd) => {
  const options = optionsOf('See npm run bench -- permits --help.', { seconds: '15', held: '0' })
  const [seconds, held] = [Number(options.seconds), Number(options.held)]
  if (!(seconds > 0 && held >= 0)) throw new UsageError('--seconds must be above 0, and --held at least 0')
  const db = await connect((await startCoppice(atEnd, { spares: 1 })).url(), { timeout: '1m' })
  atEnd(() => db.close())
  const semaphore = db.semaphore('pool', { limit: held + 1 })
  await Promise.all(Array.from({ length: held }, () => semaphore.acquire({ ttl: '1h' })))
  const calls = [() => db.lock('single'), () => semaphore.acquire()]
  const times = calls.map(() => [])
  for (const end = performance.now() + seconds * 1_000; performance.now() < end;) {
    for (const [i, acquire] of calls.entries()) {
      const start = performance.now()
      await (await acquire()).release()
      times[i].push(performance.now() - start)
    }
  }
  const [lock, permit] = times.map((list) => list.sort((a, b) => a - b)[list.length >> 1])
  process.stdout.write(
    `${times[0].length} rounds: lock ${lock.toFixed(3)} ms, permit ${permit.toFixed(3)} ms, ratio ${(permit / lock).toFixed(2)}\n`,
  )
})
