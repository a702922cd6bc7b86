// Appends records to a file and syncs each one to disk at given times, so that several such processes write
// simultaneously. This gives a lower bound for a durable write on that many disks. Arguments: FILE BYTES BEGIN EVERY_MS
// COUNT
import { fdatasyncSync, openSync, writeSync } from 'node:fs'

const [, , file, bytes, begin, everyMs, count] = process.argv
const record = Buffer.alloc(Number(bytes), 'r')
const fd = openSync(file!, 'w')
const nobody = new Int32Array(new SharedArrayBuffer(4))
const took: number[] = []
for (let i = 0; i < Number(count); i++) {
  const instant = Number(begin) + i * Number(everyMs) - performance.timeOrigin
  const waitMs = instant - performance.now()
  // Atomics.wait is more precise than a timer, and does not spin.
  if (waitMs > 0) Atomics.wait(nobody, 0, 0, waitMs)
  const begun = performance.now()
  writeSync(fd, record)
  fdatasyncSync(fd)
  took.push(performance.now() - begun)
}
process.send!(took)
process.disconnect!()
