// Runs `coppice server replica` as if in a container: the replica reads its own anonymous memory as the use of a cgroup.
// The cgroup's limit is in the file memory.max beside the data directory. Until that file exists, there is no limit.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'

const read = fs.readFileSync
const dataDir = process.argv[process.argv.indexOf('--data') + 1]
const files = {
  '/proc/self/cgroup': () => '0::/\n',
  '/sys/fs/cgroup/memory.max': () => read(join(dirname(dataDir), 'memory.max'), 'utf8'),
  '/sys/fs/cgroup/memory.stat': () => `anon ${1024 * /RssAnon:\s+(\d+)/.exec(read('/proc/self/status', 'utf8'))[1]}\n`,
}
fs.readFileSync = (path, ...rest) => files[path]?.() ?? read(path, ...rest)
syncBuiltinESMExports()
process.argv.splice(2, 0, 'server', 'replica')
await import('../../../bin/coppice.js')
