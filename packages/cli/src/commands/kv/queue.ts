// coppice queue: lists the queues, shows their jobs, and retries or cancels a job.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db, JobInfo, QueueInfo } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption } from '../../base/options.ts'
import { onOneLine, print, printJson, table } from '../../base/output.ts'
import { agoText } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const RETRIES_AT_ONCE = 500
const QUEUE_HELP = 'the name of the queue, as "coppice queue ls" shows it'

export function addQueue(program: Command): void {
  const queue = program.command('queue').description('inspect the queues of jobs, and retry or cancel a job')
  queue
    .command('ls')
    .description('list the queues that have jobs, with their counts')
    .argument('[prefix]', 'only the queues whose names begin with this', '')
    .addHelpText('after', '\nExample:\n  coppice queue ls')
    .action(async (prefix: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const queues: QueueInfo[] = []
      await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        for await (const each of db.queues({ prefix })) queues.push(each)
      })
      if (settings.output === 'json') printJson({ queues })
      else print(table(['queue', 'ready', 'delayed', 'running', 'dead', 'oldest ready'], queues.map(rowOf)))
    })
  queue
    .command('show')
    .description(
      "show a queue's counts and dead jobs, or one job with its data; exit code 3 when that job does not exist",
    )
    .argument('<queue>', QUEUE_HELP)
    .argument('[job]', 'the id of a job')
    .option('--limit <n>', 'list at most this many dead jobs', countOption(1), 100)
    .addHelpText('after', '\nExample:\n  coppice queue show mail')
    .action(async (name: string, id: string | undefined, { limit }: { limit: number }, command: Command) => {
      const settings = settingsFor(command)
      const isJson = settings.output === 'json'
      await withDb(settings, DEFAULT_TIMEOUT_MS, (db) =>
        id === undefined ? showQueue(db, name, limit, isJson) : showJob(db, name, id, isJson),
      )
    })
  queue
    .command('retry')
    .description('give a dead job all its attempts again; exit code 3 when there is no such dead job')
    .argument('<queue>', QUEUE_HELP)
    .argument('[job]', 'the id of the job')
    .option('--all', 'instead of an id: all dead jobs of the queue')
    .addHelpText('after', '\nExample:\n  coppice queue retry mail --all')
    .action(async (name: string, id: string | undefined, { all = false }: { all?: boolean }, command: Command) => {
      if (all === (id !== undefined)) command.error('error: give either the id of a job or --all')
      const settings = settingsFor(command)
      const retried = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) =>
        id === undefined ? retryAll(db, name) : Number(await db.queue(name).retry(id)),
      )
      if (settings.output === 'json') printJson({ queue: name, id, retried })
      if (id !== undefined && retried === 0) throw notFound(name, 'dead job', id)
      if (settings.output === 'table') print(`retried ${retried} ${retried === 1 ? 'job' : 'jobs'}`)
    })
  queue
    .command('cancel')
    .description('delete a job in any state; exit code 3 when it does not exist')
    .argument('<queue>', QUEUE_HELP)
    .argument('<job>', 'the id of the job')
    .addHelpText(
      'after',
      "\nA running job's signal is aborted, and it cannot be completed.\n\nExample:\n  coppice queue cancel mail welcome-7",
    )
    .action(async (name: string, id: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const cancelled = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.queue(name).cancel(id))
      if (settings.output === 'json') printJson({ queue: name, id, cancelled })
      if (!cancelled) throw notFound(name, 'job', id)
      if (settings.output === 'table') print(`cancelled job ${onOneLine(id)}`)
    })
}

async function showQueue(db: Db, name: string, limit: number, isJson: boolean): Promise<void> {
  const queue = db.queue(name)
  const counts = await queue.counts()
  const deadJobs: Omit<JobInfo<unknown>, 'data'>[] = []
  for await (const job of queue.deadWithoutData()) if (deadJobs.push(job) === limit) break
  if (isJson) return printJson({ name, ...counts, deadJobs })
  print(
    Object.entries(counts)
      .map(([state, count]) => `${count} ${state}`)
      .join(', '),
  )
  if (deadJobs.length === 0) return
  print(
    table(
      ['dead job', 'attempts', 'error'],
      deadJobs.map(({ id, attempt, error = '' }) => [id, attempt, error]),
    ),
  )
  if (counts.dead > deadJobs.length) print(`… and ${counts.dead - deadJobs.length} more; raise --limit to see them`)
}

async function showJob(db: Db, name: string, id: string, isJson: boolean): Promise<void> {
  const job = await db.queue(name).get(id)
  if (job === undefined) throw notFound(name, 'job', id)
  if (isJson) return printJson({ queue: name, ...job })
  const { data, ...fields } = job
  for (const [field, value] of Object.entries({ ...fields, data: JSON.stringify(data) }))
    print(`${field.padEnd(8)} ${onOneLine(String(value))}`)
}

/** Retries the jobs that are dead now. One that dies again joins the end of the list, and is left there. */
async function retryAll(db: Db, name: string): Promise<number> {
  const queue = db.queue(name)
  const ids: string[] = []
  for await (const { id } of queue.deadWithoutData()) ids.push(id)
  let retried = 0
  for (let at = 0; at < ids.length; at += RETRIES_AT_ONCE) {
    const results = await Promise.all(ids.slice(at, at + RETRIES_AT_ONCE).map((id) => queue.retry(id)))
    retried += results.filter(Boolean).length
  }
  return retried
}

function notFound(name: string, what: string, id: string): ExitError {
  return new ExitError(EXIT.notFound, `the queue ${onOneLine(name)} has no ${what} ${onOneLine(id)}`)
}

function rowOf({ name, ready, delayed, running, dead, oldestReadyMs }: QueueInfo): (string | number)[] {
  return [name, ready, delayed, running, dead, ready === 0 ? '' : agoText(oldestReadyMs)]
}
