// Restores the line ends of an edited text. A browser's text field turns all of them into \n.

const LINE_END = /\r\n?|\n/g

/** Each line of `edited` gets the end that it has in `original`, and a new line gets the most common one. */
export function withLineEndsOf(original: string, edited: string): string {
  const ends: string[] = original.match(LINE_END) ?? []
  const uses = (end: string): number => ends.filter((each) => each === end).length
  const usual = ['\n', '\r\n', '\r'].reduce((x, y) => (uses(y) > uses(x) ? y : x))
  if (uses(usual) === ends.length) return edited.replaceAll('\n', usual)
  const lines = edited.split('\n')
  const origins = align(original.split(LINE_END), lines, 0)
  let end = ''
  const ended = lines.slice(0, -1).map((line, i) => {
    const own = ends[origins[i]!] ?? usual
    // A \r and the \n of an empty line after it would become one line end.
    if (end !== '\r' || line + own !== '\n') end = own
    return line + end
  })
  return ended.join('') + lines.at(-1)
}

/**
 * Returns for each line of `after` its position in `before` plus `offset`, or -1 if the line is new. As in patience
 * diff, it skips the common start and end, and splits the rest at a line that occurs once on each side.
 */
function align(before: readonly string[], after: readonly string[], offset: number): number[] {
  const shorter = Math.min(before.length, after.length)
  let [head, tail] = [0, 0]
  while (head < shorter && before[head] === after[head]) head++
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++
  const [from, to] = [before.slice(head, before.length - tail), after.slice(head, after.length - tail)]
  const [inFrom, inTo] = [uniqueLines(from), uniqueLines(to)]
  const anchors = [...inTo.keys()].filter((line) => inFrom.has(line))
  const anchor = anchors[anchors.length >> 1]
  const start = offset + head
  let middle = to.map((_, i) => (i < from.length ? start + i : -1))
  if (anchor !== undefined) {
    const [i, j] = [inFrom.get(anchor)!, inTo.get(anchor)!]
    middle = [...align(from.slice(0, i), to.slice(0, j), start), ...align(from.slice(i), to.slice(j), start + i)]
  }
  const run = (first: number, length: number): number[] => Array.from({ length }, (_, i) => first + i)
  return [...run(offset, head), ...middle, ...run(start + from.length, tail)]
}

/** The positions of the lines that occur once. */
function uniqueLines(lines: readonly string[]): Map<string, number> {
  const positions = new Map<string, number>()
  for (const [i, line] of lines.entries()) positions.set(line, positions.has(line) ? -1 : i)
  return new Map([...positions].filter(([, i]) => i >= 0))
}
