// Where the data of a removed group goes.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { makeDirectory } from '@coppice/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import { groupsIn, putAside, writeGroup } from '../../../../packages/replica/src/shell/groups/group-file.ts'

vi.mock('@coppice/runtime', async (original) => {
  const runtime = await original<{ makeDirectory: typeof makeDirectory }>()
  return { ...runtime, makeDirectory: vi.fn(runtime.makeDirectory) }
})

test('a group is removed although the disk has no space for another directory', () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-group-file-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  for (const group of ['bills', 'orders']) writeGroup(dir, group, {})
  vi.mocked(makeDirectory).mockImplementationOnce(() => {
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
  })
  const paths = [putAside(dir, 'bills'), putAside(dir, 'orders')]
  expect(paths.map((path) => dirname(path))).toEqual([join(dir, 'groups'), join(dir, 'removed-groups')])
  expect(paths.filter((path) => existsSync(join(path, 'group.json')))).toEqual(paths)
  expect(groupsIn(dir)).toEqual([])
})
