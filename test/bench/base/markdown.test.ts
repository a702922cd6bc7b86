// The tables that the benchmarks print.
import { expect, test } from 'vitest'
import { markdownTable, short } from '../../../bench/src/base/markdown.ts'

test('small numbers keep their decimals, and large ones get separators', () => {
  expect([12_345, 1.234, 0.01234].map(short)).toEqual(['12,345', '1.23', '0.012'])
})

test('a Markdown table aligns numbers to the right', () => {
  expect(markdownTable(['what', 'n'], [['a', '10']])).toBe('| what |   n |\n| ---- | --: |\n| a    |  10 |')
})
