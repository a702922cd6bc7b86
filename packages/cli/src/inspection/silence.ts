// Determines why a server does not respond, from the behaviour of its port and, on this host, from its process.
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { Diagnosis } from '@coppice/monitoring/diagnostics'
import { CoppiceError, FREE_DISK_WATERMARK_BYTES, parseHostPort } from '@coppice/protocol'
import { endpointOf } from '@coppice/runtime/internal/helpers'
import { messageOf, type CrashReason } from '@coppice/server/internal/base'
import { cpuMsOf, stateOf } from '@coppice/server/internal/process'
import type { ServerHere } from './local-servers.ts'

const PROBE_MS = 700
/**
 * How long a process's CPU use is sampled. The process counts as busy if it uses the CPU for at least BUSY_PART of this
 * time.
 */
const WATCH_MS = 200
const BUSY_PART = 0.7
const MiB = 1024 * 1024
/**
 * A request that fails within this time was closed by the other side. A request that fails later counts as timed out.
 */
const NO_RESPONSE_MS = 1_200

/** A server that did not return its status. */
export interface Silent {
  readonly address: string
  /** The error message of the status request. */
  readonly silence: string
  /**
   * `refused`: the server rejects this client. `full`: it has reached its connection limit. `closed`: the connection
   * failed at once.
   */
  readonly how: 'refused' | 'full' | 'closed' | 'timed-out'
}

/** Classifies the error of a status request that has taken `tookMs`. */
export function silentOf(address: string, error: unknown, tookMs: number): Silent {
  const { code, cause } = error instanceof CoppiceError ? error : { code: 'UNAVAILABLE', cause: undefined }
  const silent = { address, silence: messageOf(error) }
  if (cause instanceof CoppiceError && cause.code === 'OVERLOADED') return { ...silent, how: 'full' }
  if (code !== 'UNAVAILABLE' && code !== 'TIMEOUT') return { ...silent, how: 'refused' }
  return { ...silent, how: code === 'TIMEOUT' || tookMs >= NO_RESPONSE_MS ? 'timed-out' : 'closed' }
}

export async function diagnose(silent: Silent, here: ServerHere | undefined): Promise<Diagnosis> {
  const { address, how } = silent
  if (how === 'refused' || how === 'full') return ofRefusal(silent)
  if (here !== undefined) {
    const found = await ofProcess(here, address)
    if (found !== undefined) return found
  }
  return ofPort(silent, here?.pid)
}

/** Diagnoses an address that comes only from the user's settings and is unknown to the cluster. */
export async function diagnoseGiven(silent: Silent): Promise<Diagnosis> {
  const next = 'Correct the address in --config, COPPICE_URL or coppice.json, or start the server that was there'
  return { next, ...(await diagnose(silent, undefined)) }
}

export function ofOtherCluster(address: string, id: string, clusterId: string): Diagnosis {
  return {
    name: 'other-cluster',
    words: `${id} of the cluster ${clusterId} answers at ${address}`,
    next: 'Start it on an address of its own, with --listen HOST:PORT of "coppice run" or "coppice server"',
  }
}

export function ofOtherServer(address: string, id: string): Diagnosis {
  return { name: 'other-server', words: `${id} answers at ${address}` }
}

async function ofProcess(here: ServerHere, address: string): Promise<Diagnosis | undefined> {
  const { pid, dir } = here
  if (pid === undefined) return ofDead(here, address)
  switch (stateOf(pid)) {
    case 'T':
      return {
        name: 'paused',
        words: `its process ${pid} was stopped by a signal (SIGSTOP)`,
        next: `Resume it: "kill -CONT ${pid}"`,
        command: `kill -CONT ${pid}`,
      }
    case 't':
      return {
        name: 'paused',
        words: `a debugger holds its process ${pid}`,
        next: 'Resume it in the debugger, or detach the debugger',
      }
    case 'D':
      return {
        name: 'disk-hangs',
        words: `its process ${pid} is blocked on a disk that does not respond`,
        next: `Check the disk of ${dir}: dmesg | tail`,
      }
    default:
  }
  const before = cpuMsOf(pid)
  await pause(WATCH_MS)
  const used = (cpuMsOf(pid) ?? 0) - (before ?? 0)
  if (before === undefined || used < WATCH_MS * BUSY_PART) return undefined
  const message = `its process ${pid} uses a full CPU, and its event loop is blocked`
  return {
    name: 'blocked',
    words: message,
    next: `If it does not recover, kill it and start it again: kill -9 ${pid}`,
  }
}

/** Diagnoses a server whose data directory no process is using. */
function ofDead(
  { id, dir, hasData, freeBytes = Infinity, inodeShortage, crashReason, isKept, startWith }: ServerHere,
  address: string,
): Diagnosis {
  if (!hasData) {
    const next = `Restore ${dir} or mount its disk, and start ${id} again`
    return { name: 'no-directory', words: `its data directory ${dir} is gone`, next }
  }
  const again = isKept
    ? 'it is restarted automatically'
    : `start it again${startWith === undefined ? '' : `: ${startWith}`}`
  if (freeBytes < FREE_DISK_WATERMARK_BYTES) {
    const message = `its process has exited, and only ${Math.floor(freeBytes / MiB)} MiB are left on the disk of ${dir}`
    return { name: 'disk', words: message, next: `Free some space there, then ${again}` }
  }
  if (inodeShortage !== undefined)
    return {
      name: 'disk',
      words: `its process has exited, and ${dir} ${inodeShortage}`,
      next: `Remove files there (df -i), then ${again}`,
    }
  if (crashReason !== undefined) {
    const next = `${whatToMend(crashReason, address)}, ${again}`
    return { name: 'ended', words: `it exited with an error: ${crashReason.words}`, next }
  }
  if (isKept) return { name: 'ended', words: 'its process has died', next: `Wait a moment: ${again}` }
  return { name: 'ended', words: 'its process is not running', ...(startWith === undefined ? {} : { startWith }) }
}

/** Returns the first half of a sentence of advice about a crash. The caller appends how to start the server again. */
function whatToMend({ code }: CrashReason, address: string): string {
  if (code === 'STORE_UNUSABLE') return 'Once that is done'
  if (code !== 'PORT_TAKEN') return 'When that is fixed'
  return `Find the process that uses the port: ss -ltnp "sport = :${parseHostPort(address)?.port}". Once it is free`
}

/** Diagnoses a server that responds but rejects this client. */
function ofRefusal({ silence, how }: Silent): Diagnosis {
  const next =
    how === 'full'
      ? 'Restart it with a higher limit: ulimit -n 65536, or LimitNOFILE=65536 in its systemd unit'
      : 'Check its log'
  return { name: 'refuses', words: silence.replace(/^no answer: \S+: /, ''), next }
}

async function ofPort(silent: Silent, pid: number | undefined): Promise<Diagnosis> {
  const { address, silence, how } = silent
  switch (await probe(address)) {
    case 'open':
      if (how === 'closed') return ofRefusal(silent)
      if (pid !== undefined) {
        const message = `its process ${pid} is running but does not respond in time`
        return {
          name: 'stands-still',
          words: message,
          next: 'Check the load of this host (top), and the log of the server',
        }
      }
      return {
        name: 'stands-still',
        words:
          'its port accepts connections but does not respond: the process is stalled (SIGSTOP, a blocked event loop, a hung disk), or it is not a Coppice server',
        next: 'Run coppice doctor --data DIR on its host to find out which. ps shows a stopped process in state T, and kill -CONT PID resumes it',
      }
    case 'ECONNREFUSED':
      if (pid !== undefined) {
        const message = `its process ${pid} is running but does not listen at ${address}: it is still loading its data, or has another address`
        return { name: 'starting', words: message, next: 'Check again in a moment, or read its log' }
      }
      return { name: 'ended', words: `nothing listens at ${address}` }
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return {
        name: 'address',
        words: `the name in ${address} does not resolve on this host`,
        next: 'Correct the name (--listen of "coppice run", --advertise of "coppice server", --config here), or the DNS',
      }
    case 'silent':
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
    case 'ETIMEDOUT':
      return {
        name: 'unreachable',
        words: `there is no response from ${address}: its host is down, or the network or a firewall blocks it`,
        next: `Check the host and the route to it: nc -vz ${address.replace(/:(\d+)$/, ' $1')}`,
      }
    default:
      return { name: 'silent', words: silence }
  }
}

/** Returns 'open', 'silent', or the error code of the connection attempt. */
function probe(address: string): Promise<string> {
  const at = endpointOf(address)
  if (at === undefined) return Promise.resolve('ENOTFOUND')
  return new Promise((resolve) => {
    const socket = connect(at)
    const settle = (what: string): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(what)
    }
    const timer = setTimeout(() => settle('silent'), PROBE_MS)
    socket.once('connect', () => settle('open')).once('error', ({ code = '' }: NodeJS.ErrnoException) => settle(code))
  })
}
