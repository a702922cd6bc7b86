// A disk that gives back other bytes than it was given.
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'

/** Flips one bit inside every place that holds `mark`; answers how many there were. */
export function flip(dir: string, mark: string): number {
  let flipped = 0
  for (const name of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
    const path = join(dir, name)
    let content: Buffer
    try {
      content = readFileSync(path)
    } catch {
      continue
    }
    for (let at = content.indexOf(mark); at >= 0; at = content.indexOf(mark, at + 1)) {
      const fd = openSync(path, 'r+')
      writeSync(fd, Buffer.of(content[at]! ^ 1), 0, 1, at)
      closeSync(fd)
      flipped++
    }
  }
  return flipped
}
