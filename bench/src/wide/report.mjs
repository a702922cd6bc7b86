// The table of the benchmark's results.
import { markdownTable, short } from '../base/markdown.ts'
import { median, pairRatios } from '../base/stats.ts'

export function tableOf(results) {
  const hasRelease = Object.values(results).some((sides) => 'release' in sides)
  const rows = Object.entries(results).map(([name, { peerName, coppice, peer, release }]) => [
    name,
    peerName,
    short(median(coppice.cpu)),
    ratioOf(coppice.cpu, peer.cpu),
    ratioOf(coppice.elapsed, peer.elapsed),
    ...(hasRelease ? [release === undefined ? '-' : ratioOf(coppice.cpu, release.cpu)] : []),
  ])
  const headings = ['row', 'peer', 'CPU µs', 'CPU ÷ peer', 'time ÷ peer', ...(hasRelease ? ['CPU ÷ last release'] : [])]
  return markdownTable(headings, rows, 2)
}

/** Neighboring runs share the host's speed, which drifts. */
function ratioOf(ours, theirs) {
  return short(pairRatios(ours, theirs).median)
}
