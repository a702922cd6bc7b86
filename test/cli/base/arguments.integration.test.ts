// Arguments that are no UTF-8 are refused by name, where the system keeps their bytes.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkArguments } from '../../../packages/cli/src/base/arguments.ts'

test('an argument that is not valid text is refused by name', () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-arguments-'))
  try {
    const file = join(dir, 'cmdline')
    const given = (...bytes: number[]): void =>
      writeFileSync(file, Buffer.from([...Buffer.from('node\0put\0k'), ...bytes, 0]))
    given(0xe9)
    expect(() => checkArguments(['put', 'k\ufffd'], file)).toThrow('argument "k\\xe9" is not UTF-8')
    // The character itself may be meant.
    given(0xef, 0xbf, 0xbd)
    checkArguments(['put', 'k\ufffd'], file)
    checkArguments(['put', 'k\ufffd'], join(dir, 'none'))
  } finally {
    rmSync(dir, { recursive: true })
  }
})
