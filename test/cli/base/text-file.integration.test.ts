// Files that people write, as their editors save them: the same text, or an error that names the
// place.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import { linesOf, parseJsonText, textOfFile } from '../../../packages/cli/src/base/text-file.ts'

const TEXT = '{ "group": "höhe", "note": "№ 7 // no comment" }\n'
const utf16be = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16()

test.each([
  ['plain', Buffer.from(TEXT)],
  ['a mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16 as Windows saves it', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
  ['UTF-16, the other way round', utf16be(`\ufeff${TEXT}`)],
  ['lines of Windows', Buffer.from(TEXT.replace('\n', '\r\n'))],
])('a file in %s gives the same text', (_how, bytes) => {
  expect(textOfFile(bytes, 'f')).toBe(TEXT)
})

test.each(['fffe00007b000000', '0000feff0000007b', '7b000000', '7b007d00'])(
  'a file in UTF-32, or in UTF-16 without a mark (%s), is refused',
  (hex) => expect(() => textOfFile(Buffer.from(hex, 'hex'), 'f')).toThrow('f is not UTF-8 on line 1; save it as UTF-8'),
)

test('a file in a legacy code page is refused with the line', () => {
  const bytes = Buffer.from('{\n  "zone": "Köln"\n}', 'latin1')
  expect(() => textOfFile(bytes, 'f.json')).toThrow('f.json is not UTF-8 on line 2; save it as UTF-8')
  expect(() => textOfFile(Buffer.from('\naé').subarray(0, 3), 'f')).toThrow('f is not UTF-8 on line 2')
})

test('the lines of a file do not depend on where its parts end', async () => {
  const read = async (bytes: Buffer, at: number): Promise<string[]> => {
    const lines = []
    for await (const some of linesOf([bytes.subarray(0, at), bytes.subarray(at)], 'f', Infinity)) lines.push(...some)
    return lines
  }
  const good = Buffer.from('aö\n😀\nb')
  for (let at = 2; at <= good.length; at++) {
    expect(await read(good, at)).toEqual(['aö', '😀', 'b'])
    await expect(read(Buffer.concat([good, Buffer.of(0xf6, 0x20)]), at)).rejects.toThrow('on line 3')
  }
})

test.each([
  ['{\n  // mine\n  "a": 1 }', 'line 2, column 3: "/" is not expected there'],
  ['{ "a": "//", /* b */ "b": 1 }', 'line 1, column 14: "/"'],
  ['# mine\n{}', 'line 1, column 1: "#"'],
  ['{ "a": [1, 2,\n] }', 'line 2, column 1: "]"'],
  ["{ 'a': 1 }", `line 1, column 3: "'"`],
  ['{ “a”: 1 }', 'line 1, column 3: "“"'],
  ['{ "a": "don\'t }', 'line 1, column 16: the text ends too early'],
  ['{ "a": "b }\n', 'line 1, column 12: "\\n"'],
  ['{\n  "timeout":}', 'line 2, column 13: "}" is not expected there'],
  ['```json\n{}\n```', 'line 1, column 1: "`" is not expected there'],
])('the error for the JSON text %j says what is wrong and where', (text, problem) => {
  expect(() => parseJsonText(text, 'f')).toThrow(`f is not JSON: ${problem}`)
})

test('a token without quotes is not repeated in the error', () => {
  expect(() => parseJsonText('{"token": cop_SECRET}', 'f')).toThrow(
    /^f is not JSON: line 1, column 11: "c" is not expected there$/,
  )
})

test('a settings file from other editors is read, or refused by name', () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-settings-'))
  const file = join(dir, 'coppice.json')
  writeFileSync(file, Buffer.from('\ufeff{ "zone": "Köln" }', 'utf16le'))
  expect(settingsOf({}, {}, dir).zone).toBe('Köln')
  writeFileSync(file, Buffer.from('{ "zone": "Köln" }', 'latin1'))
  expect(() => settingsOf({}, {}, dir)).toThrow('./coppice.json is not UTF-8 on line 1')
})
