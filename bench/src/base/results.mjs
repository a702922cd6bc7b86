// The figures of a comparison: for each row and each system, those of all runs. Less is always better.
import { markdownTable, short } from './markdown.ts'
import { inOrderOf, median } from './stats.ts'
import { note } from './tool.ts'

/** A row is marked if today's figure exceeds another system's by more than this factor, by which runs of one build differ. */
const NOISE = 1.2
const TITLES = {
  coppice: 'Coppice',
  etcd: 'etcd',
  release: 'last release',
  redis: 'Redis',
  bullmq: 'BullMQ',
  'bullmq-default': 'BullMQ, not durable',
}
const MARKS = { etcd: 'etcd wins', release: 'got worse' }
/** The rows that Coppice loses by design. docs/reference/performance.md gives the reason above each table. */
const TRADED = ['renewals, median ms', 'one member at 60 ms: a lone put, at the leader']

export function addFigure(results, row, system, figure) {
  results[row] ??= {}
  results[row][system] ??= []
  results[row][system].push(figure)
}

/** Measures one row on the systems in turn. A failed run is recorded as null, and fails the program at its end. */
export async function measureRow(results, row, systems, runs, measure) {
  note(`measuring: ${row}`)
  for (let run = 0; run < runs; run++) {
    for (const [name, system] of inOrderOf(run, Object.entries(systems))) {
      const figure = await measure(system).catch((error) => {
        note(`${name} has failed: ${error.message}`)
        process.exitCode = 1
        return null
      })
      addFigure(results, row, name, figure)
    }
  }
}

export function printResults(title, results, output) {
  console.log(output === 'json' ? JSON.stringify(results) : tableOf(title, results))
}

export function tableOf(title, results) {
  const systems = Object.keys(TITLES).filter((name) => Object.values(results).some((figures) => name in figures))
  const rivals = systems.filter((name) => name in MARKS)
  const rows = Object.entries(results).map(([row, figures]) => [
    row,
    ...systems.map((name) => (isComplete(figures[name]) ? short(median(figures[name])) : 'failed')),
    ...rivals.map((name) => ratioOf(figures, name)).map((ratio) => (Number.isFinite(ratio) ? ratio.toFixed(2) : '-')),
    marksOf(row, figures).join(', '),
  ])
  return markdownTable(
    [title, ...systems.map((name) => TITLES[name]), ...rivals.map((name) => `÷ ${TITLES[name]}`), ''],
    rows,
  )
}

/** Today's printed figure divided by that of `rival`. A system that has failed loses. */
function ratioOf(figures, rival) {
  if (figures.coppice === undefined || !isComplete(figures[rival])) return Number.NaN
  return isComplete(figures.coppice) ? printed(figures.coppice) / printed(figures[rival]) : Infinity
}

function printed(runs) {
  return Number(short(median(runs)).replaceAll(',', ''))
}

export function loses(figures, rival) {
  return ratioOf(figures, rival) > NOISE
}

function marksOf(row, figures) {
  const marks = TRADED.includes(row) ? { ...MARKS, etcd: `${MARKS.etcd}, by design` } : MARKS
  return Object.entries(marks).flatMap(([rival, mark]) => (loses(figures, rival) ? `**${mark}**` : []))
}

function isComplete(runs) {
  return runs?.every(Number.isFinite) === true
}
