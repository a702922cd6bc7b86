// Reads the commands of a page of docs/operating, for the drill and for the tests of that page.
import { readFileSync } from 'node:fs'

/**
 * The commands of a section, each with the host that the comment before it names. `isNew` marks the commands that set
 * up a host.
 * @param {string} title
 * @param {string} [page]
 * @returns {{ ip: string, isNew: boolean, line: string }[]}
 */
export function runbook(title, page = 'recovery.md') {
  const text = readFileSync(new URL(`../../docs/operating/${page}`, import.meta.url), 'utf8')
  const section = text.split(/^## /m).find((each) => each.startsWith(`${title}\n`))
  let comment = ''
  return [...section.matchAll(/```sh\n(.*?)```/gs)]
    .flatMap(([, block]) => block.trim().split('\n'))
    .flatMap((line) => {
      if (line.startsWith('#')) return ((comment = line), [])
      return [{ ip: /10\.0\.0\.\d/.exec(comment)[0], isNew: /\b(init|join) --listen/.test(line), line }]
    })
}
