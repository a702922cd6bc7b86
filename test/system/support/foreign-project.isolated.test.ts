import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ForeignProject } from './foreign-project.ts'

const HUNG_MS = 60_000

/** Starts a script that records each of its runs in the file `$RUNS`, which is outside of the project. */
function start(script: string) {
  const [project, outside] = [new ForeignProject(), new ForeignProject()]
  onTestFinished(() => [project, outside].forEach((each) => each.remove()))
  project.write('kept', '')
  const env = { RUNS: join(outside.dir, 'runs') }
  const ran = project.run(['-ec', script], { command: 'sh', env, hungMs: HUNG_MS })
  return { ran, runs: () => readFileSync(env.RUNS, 'utf8') }
}

test('an install that hangs is repeated without the files that it has left', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const { ran, runs } = start('ls; mkdir partial; test -e "$RUNS" || { echo run > "$RUNS"; sleep 600; }')
  await vi.waitFor(runs, 30_000)
  vi.advanceTimersByTime(HUNG_MS)
  expect(await ran).toEqual({ code: 0, out: 'kept\n', err: '' })
})

test('an install that fails is not repeated', async () => {
  const { ran, runs } = start('echo run >> "$RUNS"; exit 3')
  expect(await ran).toMatchObject({ code: 3 })
  expect(runs()).toBe('run\n')
})
