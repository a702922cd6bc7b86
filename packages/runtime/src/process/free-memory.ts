// The memory that this process may still allocate: the available memory of the host, or the cgroup's allowance if that
// is less. The page cache counts as free, because the kernel reclaims it. Linux only.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { MemoryRoom } from '@coppice/protocol'

const KiB = 1024
/** cgroups v1 expresses "no limit" as a number of at least this size. */
const NO_LIMIT = 2 ** 60

/** The fields of memory.stat that the kernel cannot reclaim. The two versions of cgroups name them differently. */
const TAKEN_V2 = ['anon', 'shmem', 'kernel_stack', 'pagetables', 'slab_unreclaimable', 'sock']
const TAKEN_V1 = ['total_rss', 'total_shmem']
const V2 = 'sys/fs/cgroup'
const V1 = 'sys/fs/cgroup/memory'

/**
 * Returns the free memory and the memory limit of this process, or undefined if the system does not report them. `root`
 * is the root of the file system, which tests replace.
 */
export function freeMemory(root = '/'): MemoryRoom | undefined {
  const all = [ofMachine(root), ...ofCgroups(root)].filter((remaining) => remaining !== undefined)
  return all.toSorted((a, b) => a.freeBytes - b.freeBytes)[0]
}

function ofMachine(root: string): MemoryRoom | undefined {
  const info = textOf(join(root, 'proc/meminfo'))
  const bytesOf = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(info)?.[1]) * KiB
  const freeBytes = bytesOf('MemAvailable') + (bytesOf('SwapFree') || 0)
  const limitBytes = bytesOf('MemTotal')
  return freeBytes >= 0 && limitBytes > 0 ? { freeBytes, limitBytes } : undefined
}

/**
 * Returns the free memory and the limit for this process's cgroup and each of its ancestors. Inside a container, only
 * the container's own limits are visible.
 */
function ofCgroups(root: string): (MemoryRoom | undefined)[] {
  const found: (MemoryRoom | undefined)[] = []
  for (const line of textOf(join(root, 'proc/self/cgroup')).split('\n')) {
    const [, kinds, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? []
    if (path === undefined) continue
    if (kinds === '') for (const at of upFrom(path)) found.push(ofCgroup(join(root, V2, at), 'memory.max', TAKEN_V2))
    if (kinds!.split(',').includes('memory'))
      for (const at of upFrom(path)) found.push(ofCgroup(join(root, V1, at), 'memory.limit_in_bytes', TAKEN_V1))
  }
  return found
}

/** Returns the path and all its ancestors. */
function upFrom(path: string): string[] {
  return path === '/' ? [path] : [path, ...upFrom(dirname(path))]
}

function ofCgroup(dir: string, limitFile: string, taken: readonly string[]): MemoryRoom | undefined {
  // The text is '' if the file does not exist, and "max" if there is no limit. Both parse as NaN.
  const limitBytes = Number.parseInt(textOf(join(dir, limitFile)))
  if (!(limitBytes < NO_LIMIT)) return undefined
  let used = 0
  for (const line of textOf(join(dir, 'memory.stat')).split('\n')) {
    const [name = '', bytes] = line.split(' ')
    if (taken.includes(name)) used += Number(bytes)
  }
  return { freeBytes: Math.max(0, limitBytes - used), limitBytes }
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    // The file is missing on systems other than Linux, and on systems without cgroups.
    return ''
  }
}
