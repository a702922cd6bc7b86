// Reading the JSON files of a data directory that belongs to another user.
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'

test("a data directory that this user cannot open is an error that names the servers' user", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-state-file-'))
  onTestFinished(() => {
    chmodSync(dir, 0o700)
    rmSync(dir, { recursive: true })
  })
  chmodSync(dir, 0)
  // Permissions do not apply to root.
  const program = `
    import { readStateFile } from '${import.meta.resolve('../../../packages/server/src/base/state-file.ts')}'
    if (process.getuid() === 0) process.setuid(65534)
    readStateFile(process.argv[1])`
  const { err } = await runNode(['--input-type=module', '-e', program, join(dir, 'machine.json')])
  expect(err).toMatch(/machine\.json cannot be read: EACCES.*Run the command as the servers' user/)
})
