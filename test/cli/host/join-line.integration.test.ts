// The line with which a machine joins, and what people paste instead.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { joinLineFrom } from '../../../packages/cli/src/host/join-line.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-join-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

const URL = `coppice://10.0.0.1:7101?ca=sha256:${'ab'.repeat(32)}`

function pasted(text: string) {
  const file = join(dir, 'line')
  writeFileSync(file, text)
  return joinLineFrom(file)
}

test('a printed join line is parsed', async () => {
  expect(await pasted(`${URL}#join-secret\n`)).toEqual({
    configServers: ['10.0.0.1:7101'],
    ca: [`sha256:${'ab'.repeat(32)}`],
    secret: 'join-secret',
  })
})

test('another line of init is refused, and the error describes the right one', async () => {
  const described = 'begins with coppice:// and ends with #join-…'
  const refused = { exitCode: 2, message: expect.stringContaining(described) }
  for (const text of [`COPPICE_URL='${URL}' COPPICE_TOKEN='cop_secret'`, URL, 'coppice://10.0.0.1:7101#join-secret'])
    await expect(pasted(text)).rejects.toMatchObject(refused)
  await expect(pasted(`COPPICE_TOKEN='cop_secret'`)).rejects.toThrow(/^(?!.*cop_secret)/)
})
