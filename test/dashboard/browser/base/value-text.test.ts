// The bytes that the dashboard's editor saves.
import { expect, test } from 'vitest'
import {
  bestFormat,
  hexOf,
  indented,
  labelOfText,
  parse,
  problemOf,
  proseOf,
  render,
  textOf,
} from '../../../../packages/dashboard/src/browser/base/value-text.ts'
import fc from '../../../kit/seeded-fast-check.ts'

function saved(stored: string, edit: (shown: string) => string): string {
  const hex = hexOf(stored)
  const format = bestFormat(hex)
  return textOf(parse(edit(render(hex, format)), format, hex))
}

test.each([
  '{\n    "port": 80,\n\t"id": 12345678901234567890, "x": 1.0\n}\n',
  '{"port":80,"name":"\\u00e9"}',
  '\ufeff{\r\n  "port": 80\r\n}\r\n',
  'a\r\n\nport=80\n\r\nb\rc',
])('saving %j changes only what the user changed', (stored) => {
  expect(saved(stored, (text) => text.replace('80', '443'))).toBe(stored.replace('80', '443'))
})

test('a new line gets the most common line end', () => {
  expect(saved('a\r\nb\nc\r\n', (text) => `new\n${text}last\n`)).toBe('new\r\na\r\nb\nc\r\nlast\r\n')
})

test('untouched lines keep their ends, wherever lines are added, changed or removed', async () => {
  const line = fc.record({
    end: fc.constantFrom('\n', '\r\n', '\r'),
    edit: fc.constantFrom('keep', 'add', 'change', 'remove'),
  })
  const property = fc.property(fc.array(line, { maxLength: 40 }), (lines) => {
    const edited = lines
      .map(({ edit }, i) => ({ keep: `<${i}>\n`, add: `<${i}>\n\n`, change: 'x\n', remove: '' })[edit])
      .join('')
    const result = saved(lines.map(({ end }, i) => `<${i}>${end}`).join(''), () => edited)
    expect(result.replace(/\r\n?/g, '\n')).toBe(edited)
    for (const [, i, end] of result.matchAll(/<(\d+)>(\r\n?|\n)/g)) expect(end).toBe(lines[Number(i)]!.end)
  })
  await fc.assert(property, { numRuns: 500 })
})

test('JSON and bytes are checked, and text is not', () => {
  expect(problemOf('{"a": }', 'json')).toContain('choose Text')
  expect(problemOf('0f 1', 'bytes')).toContain('pairs')
  expect(problemOf('\ufeff{}', 'json') ?? problemOf('0F\n10', 'bytes') ?? problemOf('{', 'text')).toBeUndefined()
})

test('indenting changes only the white space inside the JSON', () => {
  expect(indented('\ufeff{"b":1.0,"1":"$& ,"}\n')).toBe('\ufeff{\n  "b": 1.0,\n  "1": "$& ,"\n}\n')
})

test('a name keeps a joined emoji, and shows any other invisible character', () => {
  expect(labelOfText('👨‍👩‍👧 a\u200db\n')).toBe('👨‍👩‍👧 a\\u{200d}b\\n')
})

test('an error keeps its lines and joined letters, and loses its colors', () => {
  expect(proseOf('\u001b[1;31mno\u001b[0m\r\n\tat می\u200cشود\n[0m\u202e\u001b')).toBe(
    'no\n\tat می\u200cشود\n[0m\\u{202e}\\u{1b}',
  )
})
