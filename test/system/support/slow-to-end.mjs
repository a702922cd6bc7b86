// What a shell runs under a lock: writes its pid when it works, and needs a moment to finish when
// it is told to end.
// node slow-to-end.mjs PID_FILE MS
import { renameSync, writeFileSync } from 'node:fs'

const [, , file, ms] = process.argv
setInterval(() => undefined, 1_000)
for (const name of ['SIGTERM', 'SIGQUIT', 'SIGINT'])
  process.on(name, () => setTimeout(() => process.exit(0), Number(ms)))
writeFileSync(`${file}.new`, String(process.pid))
renameSync(`${file}.new`, file)
