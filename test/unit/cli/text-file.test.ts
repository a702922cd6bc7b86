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
])('textOfFile_%s_isTheSameText', (_how, bytes) => {
  expect(textOfFile(bytes, 'f')).toBe(TEXT)
})

test.each(['fffe00007b000000', '0000feff0000007b', '7b000000'])('textOfFile_utf32_%s_isNamed', (hex) => {
  expect(() => textOfFile(Buffer.from(hex, 'hex'), 'f')).toThrow('f is UTF-32')
})

test('textOfFile_legacyCodePage_namesThePlace', () => {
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
])('parseJsonText_%j_saysWhatIsWrongAndWhere', (text, problem) => {
  expect(() => parseJsonText(text, 'f')).toThrow(`f is not JSON: ${problem}`)
})

test('parseJsonText_tokenWithoutQuotes_isNotRepeated', () => {
  expect(() => parseJsonText('{"token": cop_SECRET}', 'f')).toThrow(
    /^f is not JSON: line 1, column 11: "c" is not expected there$/,
  )
})

test('settingsOf_fileSavedByOtherEditors_isRead_orRefusedByName', () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-settings-'))
  const file = join(dir, 'coppice.json')
  writeFileSync(file, Buffer.from('\ufeff{ "zone": "Köln" }', 'utf16le'))
  expect(settingsOf({}, {}, dir).zone).toBe('Köln')
  writeFileSync(file, Buffer.from('{ "zone": "Köln" }', 'latin1'))
  expect(() => settingsOf({}, {}, dir)).toThrow('./coppice.json is not UTF-8: byte 0xF6 at line 1, column 13')
})
