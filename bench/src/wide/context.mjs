// The context of the rows in a client process: the installed libraries, the connections and the programs.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { together } from '../base/calls.mjs'

/** Compares each key with its expected value, and sets all keys if all are equal. */
const COMPARE_AND_SET = `
  for i = 1, #KEYS do if (redis.call('get', KEYS[i]) or '') ~= ARGV[i] then return 0 end end
  for i = 1, #KEYS do redis.call('set', KEYS[i], ARGV[#KEYS + i]) end
  return 1`

/** `app`, `command` and `url` of the build, `keys`, `redisPort` and `etcdUrl`. */
export const settings = {}
const closers = []
let names = 0

export function configure(given) {
  Object.assign(settings, given)
}

/** Imports a module as a file in the application's folder would. */
export async function load(name) {
  return (await import(pathToFileURL(join(settings.app, 'load.mjs')).href)).load(name)
}

/** Returns a function that calls `make` only once. */
export function lazy(make) {
  let made
  return () => (made ??= make())
}

/** Returns a prefix or a name that no other row uses. */
export function freshName() {
  return `w${process.pid}-${names++}-`
}

export function atEndOfRow(close) {
  closers.push(close)
}

export async function endRow() {
  for (const close of closers.splice(0)) await close()
}

async function newDb(options) {
  return (await load('coppice')).connect(settings.url, { timeout: '60s', ...options })
}

async function newRedis(options) {
  const client = new (await load('ioredis')).Redis({ port: settings.redisPort, ...options })
  client.defineCommand('compareAndSet', { lua: COMPARE_AND_SET })
  await client.ping()
  return client
}

export const db = lazy(newDb)
export const groupDb = (group) => newDb({ group })
export const ioredis = lazy(newRedis)
/** The database of Redis that holds only the large store. */
export const LARGE_REDIS_DB = 15
export const largeRedis = lazy(() => newRedis({ db: LARGE_REDIS_DB }))
export const redisUrl = (database = 0) => `redis://127.0.0.1:${settings.redisPort}/${database}`
export const nodeRedis = lazy(async () => (await load('redis')).createClient({ url: redisUrl() }).connect())
export const etcd = lazy(async () => {
  const grpcOptions = { 'grpc.max_receive_message_length': -1 }
  return new (await load('etcd3')).Etcd3({ hosts: settings.etcdUrl, grpcOptions })
})

/** Opens further connections to Coppice for the current row. */
export async function moreDbs(count) {
  const all = await together(count, () => newDb())
  atEndOfRow(() => Promise.all(all.map((each) => each.close())))
  return all
}

/** Opens further connections to Redis for the current row. */
export async function moreRedises(count) {
  const all = await together(count, () => newRedis())
  atEndOfRow(() => Promise.all(all.map((each) => each.quit())))
  return all
}

/** Runs a program, and returns the number of lines that it has printed. */
export async function runProgram(program, args) {
  const env = { ...process.env, COPPICE_URL: settings.url }
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  let lines = 0
  child.stdout.on('data', (chunk) => {
    for (let at = chunk.indexOf('\n'); at >= 0; at = chunk.indexOf('\n', at + 1)) lines++
  })
  const [errors, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  if (code !== 0) throw new Error(`${program} ${args.join(' ')} has exited with ${code}: ${errors}`)
  return lines
}

export const coppice = (...args) => runProgram(process.execPath, [settings.command, ...args])
export const etcdctl = (...args) =>
  runProgram('etcdctl', ['--endpoints', settings.etcdUrl, '--command-timeout', '60s', ...args])
