// Users' text stays text in everything that the command prints. The oracles are real shells, `JSON.parse`, and the rule
// that the output has no control character and no line that the text has begun.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { forTerminal, jsonText, onOneLine, shellWord } from '@coppice/server/internal/base'
import { afterAll, expect, test, vi } from 'vitest'
import { table } from '../../packages/cli/src/base/output.ts'
import { rounds } from '../kit/index.mjs'
import { findTool } from '../system/support/tools.ts'
import fc from '../kit/seeded-fast-check.ts'
import { runInProcess } from './support/in-process.ts'

const PIECES = [
  ...[
    '$(touch marker)',
    '`touch marker`',
    '; touch marker #',
    '$HOME',
    '*',
    '~',
    '!!',
    '=ls',
    '%self',
    '{a,b}',
    '--help',
  ],
  ...["'", '"', '\\', "\\'", ' ', 'ü', '😀', 'a', 'f'],
  ...['\nFORGED', '\r', '\t', '\u001b[31m', '\u001b]0;title\u0007', '\u007f', '\u009b2J', '\u202e', '\u2028'],
]
const hostile = fc.array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 6 }).map((pieces) => pieces.join(''))
const SAMPLES = await fc.sample(hostile, { numRuns: 300 })
const texts = (count: number): string[] => [PIECES.join(''), ...SAMPLES.slice(0, count)]
const CONTROL = /[^\P{Cc}\n\t]|[\u202e\u2028]/u

const dir = mkdtempSync(join(tmpdir(), 'coppice-text-'))
const cluster = await startEmbedded({ listen: true })
const db = await cluster.connect()
afterAll(async () => {
  await cluster.close()
  rmSync(dir, { recursive: true, force: true })
})

/** The arguments that a shell makes of a pasted text. */
function argumentsOf(pasted: string, shell = 'bash'): string[] {
  return execFileSync(shell, ['-c', `printf '%s\\0' ${pasted}`], { cwd: dir, encoding: 'utf8' })
    .split('\0')
    .slice(0, -1)
}

const coppice = (args: readonly string[], isTTY = true) => runInProcess(['--config', cluster.url, ...args], isTTY)
vi.stubEnv('NO_COLOR', '1')

test.for(['bash', 'zsh', 'sh', 'fish'])('%s reads a quoted word as the original text', (name, { skip }) => {
  const shell = findTool(name) ?? skip()
  const hasEscapes = name === 'bash' || name === 'zsh'
  const words = ['', ...PIECES, ...texts(300)].filter((text) => hasEscapes || onOneLine(text) === text)
  expect(argumentsOf(words.map(shellWord).join(' '), shell)).toEqual(words)
})

test('a shell without $-quotes finds one inert word in a text with control characters', () => {
  const words = texts(300)
  expect(argumentsOf(words.map(shellWord).join(' '), 'sh')).toHaveLength(words.length)
  expect(words.map(shellWord).join(' ')).not.toMatch(/[\p{Cc}\u202e\u2028]/u)
})

test('a table, as of tokens or audit entries, has one line for each row', () => {
  const rows = texts(50).map((text) => [text, text])
  expect(table(['name', 'prefix'], rows).split('\n')).toHaveLength(rows.length + 1)
})

test('JSON output keeps every text, and has no control characters', async () => {
  await fc.assert(
    fc.property(fc.oneof(hostile, fc.string({ unit: 'binary' })), (text) => {
      const printed = forTerminal(jsonText({ [text]: text }, 2))
      expect(printed).not.toMatch(CONTROL)
      expect(JSON.parse(printed)).toEqual({ [text]: text })
    }),
  )
})

test.for(texts(rounds(2, 200)).map((text, i) => [i, text] as const))(
  'no command lets a key, value, name or path control the terminal (text %i)',
  async ([i, text]) => {
    const [key, files] = [`t${i}/${text}`, join(dir, `${i}-${text}`)]
    const { version } = await db.kv.put(`t${i}/`, 'first')
    for (const each of [key, `${key}/../outside`]) await db.kv.put(each, text)
    await db.lock(key, { owner: text })
    const leadership = await db.elect(`e${key}`, { value: text })
    const session = await db.session({ name: text })
    mkdirSync(files)
    writeFileSync(join(files, `file${text}`), text)
    symlinkSync('nowhere', join(files, `link${text}`))
    const txn = {
      if: [{ key, exists: false }],
      else: [{ get: key }, { put: `${key}2`, value: text }, { delete: `${key}3` }],
    }
    writeFileSync(join(files, 'txn'), JSON.stringify(txn))

    /** Each command with its exit code. */
    const commands: readonly (readonly [number, ...string[]])[] = [
      [0, 'kv', 'get', key],
      [3, 'kv', 'get', `${key}-missing`],
      [4, 'kv', 'put', key, 'value', '--if-absent'],
      [4, 'kv', 'cond-put', key, 'other', 'value'],
      [3, 'kv', 'del', `${key}-missing`],
      [3, 'kv', 'del', '--yes', '--prefix', `${key}-missing`],
      [0, 'kv', 'ls', `t${i}/`, '--long'],
      [0, 'kv', 'ls', `t${i}/`, '--reverse', '--limit', '1'],
      [0, 'kv', 'history', key],
      [0, 'kv', 'diff', `t${i}/`, '--from', String(version)],
      [0, 'kv', 'undo', '--prefix', key, '--to', String(version), '--dry-run'],
      [8, 'kv', 'import', files, '--prefix', `i${key}`],
      [8, 'kv', 'export', `${files}-exported`, '--prefix', `t${i}/`],
      [1, 'kv', 'export', join(files, 'txn', 'below')],
      [2, 'kv', 'put', key, '--file', `${files}-missing`],
      [2, 'kv', 'put', key, 'value', `--ttl=x${text}`],
      [2, 'kv', `x${text}`],
      [4, 'txn', join(files, 'txn')],
      [0, 'locks'],
      [4, 'lock', key, '--wait', '1ms', '--', 'true'],
      [3, 'unlock', `${key}-missing`],
      [0, 'leader', `e${key}`],
      [3, 'leader', `${key}-missing`],
      [0, 'session', 'ls'],
      [2, 'group', 'rm', `x${text}`],
      [2, 'check-history', `${files}-missing`],
    ]
    for (const [code, ...args] of commands) {
      for (const format of ['table', 'json']) {
        rmSync(`${files}-exported`, { recursive: true, force: true })
        const literal = args.includes('--prefix') || ['get', 'del'].includes(args[1]!) ? ['--literal'] : []
        const ran = await coppice(['-o', format, ...args, ...literal])
        const what = JSON.stringify([format, ...args, ran])
        expect(ran.code, what).toBe(code)
        expect(ran.out + ran.err, what).not.toMatch(CONTROL)
        // `kv get` prints the lines of a value as lines.
        const isValue = format === 'table' && args[1] === 'get'
        expect((isValue ? '' : ran.out) + ran.err, what).not.toMatch(/^FORGED/m)
        if (format === 'json' && ran.out !== '') expect(() => JSON.parse(ran.out), what).not.toThrow()
      }
    }
    expect((await coppice(['kv', 'get', key], false)).out).toBe(text)
    expect(await coppice(['unlock', key])).toMatchObject({ code: 0, out: `${onOneLine(key)} was released\n` })
    await Promise.all([leadership.resign(), session.close()])
  },
)

test('check-history refuses an empty file, which proves nothing', async () => {
  const file = join(dir, 'empty.jsonl')
  writeFileSync(file, '\n')
  expect(await coppice(['check-history', file])).toMatchObject({
    code: 2,
    err: expect.stringContaining('has no operations to check'),
  })
})

test('pasting the option for the next page lists exactly the remaining keys', async () => {
  await db.kv.deleteRange({ prefix: '' })
  const keys = [...new Set(['--version', '-ojson', ...texts(rounds(10, 300))])]
  for (const key of keys) await db.kv.put(key, '')
  for (const order of [[], ['--reverse']]) {
    let [listed, next] = ['', [] as string[]]
    do {
      const { out, err } = await coppice(['kv', 'ls', '--limit', '1', ...order, ...next])
      listed += out
      next = err === '' ? [] : argumentsOf(/ add (.*)\n$/.exec(err)![1]!)
    } while (next.length > 0)
    expect(listed).toBe((await coppice(['kv', 'ls', ...order])).out)
  }
})

test('no option is offered for a key that cannot be an argument', async () => {
  for (const byte of [0x00, 0xff]) {
    for (const last of [1, 2]) await db.kv.bytes.put(Uint8Array.of(0x01, byte, last), Uint8Array.of())
    const order = byte === 0 ? [] : ['--reverse']
    expect((await coppice(['kv', 'ls', '\u0001', '--limit', '1', ...order])).err).toContain('cannot be an argument')
  }
})

test('pasting the command that kv del prints restores the deleted keys', async () => {
  for (const text of texts(rounds(3, 100))) {
    const prefix = `-${text}`
    await db.kv.put(`${prefix}/key`, 'kept')
    const { err } = await coppice(['kv', 'del', '--yes', '--literal', `--prefix=${prefix}`])
    const pasted = argumentsOf(/^to restore them: coppice (.*)\n$/.exec(err)![1]!)
    expect(await coppice([...pasted, '--yes']), err).toMatchObject({ code: 0 })
    expect(await db.kv.get(`${prefix}/key`), err).toBe('kept')
  }
})

test('the colours of the command reach a terminal, but not those in a key', async () => {
  vi.stubEnv('NO_COLOR', '').stubEnv('FORCE_COLOR', '1')
  const { err } = await coppice(['kv', 'get', '\u001b[31mred'])
  expect(err).toBe('\u001b[31merror:\u001b[39m no key \\x1b[31mred\n')
})
