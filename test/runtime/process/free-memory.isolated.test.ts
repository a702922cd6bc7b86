// What a process may still take, as the files of a Linux system say it.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { freeMemory } from '@coppice/runtime/server'
import { afterEach, expect, test } from 'vitest'

const dirs: string[] = []
afterEach(() => dirs.splice(0).forEach((dir) => rmSync(dir, { recursive: true })))

const MACHINE = 'MemTotal:  8000 kB\nMemFree:  100 kB\nMemAvailable:  3000 kB\nSwapTotal: 500 kB\nSwapFree: 500 kB\n'

/** A system with these files. */
function systemWith(files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'coppice-memory-'))
  dirs.push(root)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  return root
}

test('without a limit, the free memory is that of the host', () => {
  const root = systemWith({
    'proc/meminfo': MACHINE,
    'proc/self/cgroup': '0::/\n',
    'sys/fs/cgroup/memory.max': 'max\n',
  })
  expect(freeMemory(root)).toEqual({ freeBytes: 3_500 * 1024, limitBytes: 8_000 * 1024 })
})

test('in a container, the free memory is the rest of its limit, including cached files', () => {
  const root = systemWith({
    'proc/meminfo': MACHINE,
    'proc/self/cgroup': '0::/\n',
    'sys/fs/cgroup/memory.max': '1000000\n',
    'sys/fs/cgroup/memory.stat': 'anon 600000\nfile 390000\nslab_unreclaimable 10000\n',
  })
  expect(freeMemory(root)).toEqual({ freeBytes: 390_000, limitBytes: 1_000_000 })
})

test('the memory limit of a parent cgroup counts', () => {
  const root = systemWith({
    'proc/meminfo': MACHINE,
    'proc/self/cgroup': '4:memory:/a/b\n1:cpu:/\n',
    'sys/fs/cgroup/memory/a/b/memory.limit_in_bytes': '9223372036854771712\n',
    'sys/fs/cgroup/memory/a/memory.limit_in_bytes': '500000\n',
    'sys/fs/cgroup/memory/a/memory.stat': 'rss 1\ntotal_rss 200000\n',
  })
  expect(freeMemory(root)).toEqual({ freeBytes: 300_000, limitBytes: 500_000 })
})

test('the free memory is unknown on other systems', () => {
  expect(freeMemory(systemWith({}))).toBeUndefined()
})
