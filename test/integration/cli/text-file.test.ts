// Files that people write, as their editors save them: the same text, or an error that names the
// place.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { settingsOf } from '../../../packages/cli/src/base/settings.js'
import { parseJsonText, textOfFile } from '../../../packages/cli/src/base/text-file.js'

const TEXT = '{ "group": "höhe", "note": "№ 7 // no comment" }\n'
const utf16be = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16()

test.each([
  ['plain', Buffer.from(TEXT)],
  ['a mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16 as Windows saves it', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
  ['UTF-16, the other way round', utf16be(`\ufeff${TEXT}`)],
  ['UTF-16 without a mark', Buffer.from(TEXT, 'utf16le')],
  ['lines of Windows', Buffer.from(TEXT.replace('\n', '\r\n'))],
])('a file in %s gives the same text', (_how, bytes) => {
  expect(textOfFile(bytes, 'f')).toBe(TEXT)
})

test.each(['fffe00007b000000', '0000feff0000007b', '7b000000'])('a file in UTF-32 (%s) is refused by name', (hex) => {
  expect(() => textOfFile(Buffer.from(hex, 'hex'), 'f')).toThrow('f is UTF-32')
})

test('a file in a legacy code page is refused with the position', () => {
  const bytes = Buffer.from('{\n  "zone": "Köln"\n}', 'latin1')
  expect(() => textOfFile(bytes, 'f.json')).toThrow(
    'f.json is not UTF-8: byte 0xF6 at line 2, column 13; save it as UTF-8',
  )
  expect(() => textOfFile(Buffer.from('café au lait', 'latin1'), 'f')).toThrow('byte 0xE9 at line 1, column 4')
  expect(() => textOfFile(Buffer.from('aé').subarray(0, 2), 'f')).toThrow(
    'f is not UTF-8: it ends in the middle of a character',
  )
})

test.each([
  ['{\n  // mine\n  "a": 1 }', 'line 2, column 3: JSON does not allow comments (//)'],
  ['{ "a": "//", /* b */ "b": 1 }', 'line 1, column 14: JSON does not allow comments (/*)'],
  ['# mine\n{}', 'line 1, column 1: JSON does not allow comments (#)'],
  ['{ "a": [1, 2,\n] }', 'line 1, column 13: JSON does not allow a comma before a closing bracket'],
  ["{ 'a': 1 }", "line 1, column 3: ' is not a valid quotation mark"],
  ['{ “a”: 1 }', 'line 1, column 3: “ is not a valid quotation mark'],
  ['{ "a": "don\'t }', 'line 1, column 8: a string has no closing quotation mark'],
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
  expect(() => settingsOf({}, {}, dir)).toThrow('./coppice.json is not UTF-8: byte 0xF6 at line 1, column 13')
})
