// A server's output is queued, dropped and counted when its destination is stuck, full or gone.
import { spawn, spawnSync, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFinished, test } from 'vitest'

const LINES = 5_000
/** The child process that it starts puts the shared descriptor into blocking mode. */
const SERVER = `
  import { spawnSync } from 'node:child_process'
  import { createLogger, droppedOutputLines, queueStandardStreams } from '@coppice/runtime/server'
  queueStandardStreams()
  spawnSync('true', { stdio: 'inherit' })
  const logger = createLogger({ id: 'r1', role: 'replica' })
  for (let n = 0; n < Number(process.argv[1]); n++)
    if (n % 2 === 0) logger.warn('x'.repeat(500), { n })
    else console.error(JSON.stringify({ n, text: 'x'.repeat(500) }))
  process.on('SIGTERM', () => (console.error('{"n":"last"}'), process.exit(0))).on('message', () => undefined)
  process.send(droppedOutputLines())
`

async function start(stderr: 'pipe' | number, lines = LINES) {
  const stdio: StdioOptions = ['ignore', 'ignore', stderr, 'ipc']
  const child = spawn(process.execPath, ['--input-type=module', '-e', SERVER, String(lines)], { stdio })
  if (stderr !== 'pipe') closeSync(stderr)
  onTestFinished(() => void child.kill('SIGKILL'))
  const [dropped] = await once(child, 'message')
  const stop = async () => (child.kill('SIGTERM'), (await once(child, 'exit'))[0])
  return { child, dropped: dropped as number, stop }
}

test('a process whose reader is stuck keeps running, and stops on SIGTERM', async () => {
  const { dropped, stop } = await start('pipe')
  expect(dropped).toBeGreaterThan(0)
  expect(await stop()).toBe(0)
})

test('a reader that resumes gets the queued lines in order, and then the number of dropped ones', async () => {
  const { child, dropped } = await start('pipe')
  const received = []
  for await (const line of createInterface({ input: child.stderr! })) {
    received.push(JSON.parse(line))
    if (received.at(-1).lines !== undefined) break
  }
  expect(received.pop()).toMatchObject({ level: 'warn', lines: dropped })
  expect(received.map(({ n }) => n)).toEqual(Array.from({ length: LINES - dropped }, (_, n) => n))
})

test('a process whose reader has gone stops as usual', async () => {
  const { child, stop } = await start('pipe')
  child.stderr!.destroy()
  expect(await stop()).toBe(0)
})

test.runIf(process.platform === 'linux')('every line for a full device is counted', async () => {
  const { dropped, stop } = await start(openSync('/dev/full', 'w'))
  expect([dropped, await stop()]).toEqual([LINES, 0])
})

test('a file gets every line, also one that is written just before the exit', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-output-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  await (await start(openSync(join(dir, 'log'), 'a'), 3)).stop()
  const lines = readFileSync(join(dir, 'log'), 'utf8').trim().split('\n')
  expect(lines.map((line) => JSON.parse(line).n).sort()).toEqual([0, 1, 2, 'last'])
})

test('a command that has finished ends although a write to its log file never returns', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-output-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  // A read of the silent stdin occupies the thread pool, as a write to a hung file system does.
  const program = `
    const fs = require('node:fs')
    fs.write = (fd, bytes, done) => fs.read(0, done)
    require('node:module').syncBuiltinESMExports()
    import('@coppice/runtime/server').then(({ queueStandardStreams }) => {
      queueStandardStreams()
      console.error('stopped')
      process.exitCode = 0
    })`
  const log = openSync(join(dir, 'log'), 'a')
  const child = spawn(process.execPath, ['-e', program], { stdio: ['pipe', 'ignore', log] })
  closeSync(log)
  onTestFinished(() => void child.kill('SIGKILL'))
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
})

test("a command that supervises a user's program is not stopped by a full socket under stderr", async () => {
  const program = `import('./packages/cli/src/hold/note-aside.ts').then(({ noteAside }) => {
    noteAside('first')
    child_process.spawnSync('true', { stdio: 'inherit' })
    for (let n = 0; n < ${LINES}; n++) noteAside('x'.repeat(500))
  })`
  const child = spawn(process.execPath, ['-e', program])
  onTestFinished(() => void child.kill('SIGKILL'))
  expect(await once(child, 'exit')).toEqual([0, null])
})

test.runIf(process.getuid?.() === 0)("a supervising command writes its messages to another user's pipe", () => {
  const program = `import('./packages/cli/src/hold/note-aside.ts').then(({ noteAside }) => {
    process.setuid(65534)
    noteAside('waiting for the lock')
  })`
  const { stdout } = spawnSync('sh', ['-c', '"$0" -e "$1" 2>&1 | cat', process.execPath, program], { encoding: 'utf8' })
  expect(stdout).toBe('waiting for the lock\n')
})

test("a slow reader does not set the pace of a machine's process, and learns how many lines were dropped", async () => {
  const program = `import('./packages/machine/src/shell/isolation/output.ts').then(({ writeOutputSynchronously }) => {
    writeOutputSynchronously(() => undefined)
    for (let n = 0; n < ${4 * LINES}; n++) console.error('x'.repeat(500))
    process.on('message', () => setTimeout(() => (console.error('last'), process.disconnect()), 500)).send('printed')
  })`
  const child = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  let text = ''
  const stderr = child.stderr!.setEncoding('utf8')
  const reading = setInterval(() => (text += stderr.read(10_000) ?? ''), 10)
  await once(child, 'message')
  clearInterval(reading)
  stderr.on('data', (data) => (text += data)).resume()
  child.send('resume')
  await once(child, 'close')
  const lines = text.trim().split('\n')
  expect(lines.pop()).toBe('last')
  const gaps = lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line).lines as number)
  expect(gaps.length).toBeGreaterThan(0)
  expect(gaps.reduce((sum, each) => sum + each, lines.length - gaps.length)).toBe(4 * LINES)
})

test.each(['is stuck', 'has gone'])(
  'the notes of an embedded replica do not stop a program whose reader %s',
  async (how) => {
    // Each update fails with a note, because the directory does not exist.
    const program = `import('./packages/server/src/start/placement.ts').then(({ Placement }) => {
    const placement = new Placement('no-such-directory/' + 'x'.repeat(200), [])
    void process.stderr
    child_process.spawnSync('true', { stdio: 'inherit' })
    for (let n = 0; n < ${LINES}; n++) placement.update({})
  })`
    const child = spawn(process.execPath, ['-e', program])
    onTestFinished(() => void child.kill('SIGKILL'))
    if (how === 'has gone') child.stderr.destroy()
    expect(await once(child, 'exit')).toEqual([0, null])
  },
)
