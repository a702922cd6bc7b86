// The messages between a replica's host and the thread in which its core runs.
import type { MessagePort } from 'node:worker_threads'
import type { Millis } from '@coppice/protocol'
import type { ReplicaEffect, ReplicaInput } from '../../core/io.ts'
import type { KeptTime, ReplicaOptions } from '../../core/options.ts'
import type { ReplicaMeta } from '../../core/stored.ts'
import type { SnapshotHeader, UnfinishedSnapshot } from '../../core/stored.ts'
import type { ReplicaEnd, ReplicaNode } from '../../core/node/replica-node.ts'
import type { MakeMachine } from '../options.ts'

/**
 * The cells that both threads share for one group. WAITS counts the beginnings and the ends of waits for the machine's process, so it
 * is odd during a wait. PID is that process. STOPPED is 1 once the replica is stopping. HELD is the longest time in ms for
 * which waits have prolonged a turn of the thread's event loop, since the host has last reset it.
 */
export const WAITS = 0
export const PID = 1
export const STOPPED = 2
export const HELD = 3

/** Gives the thread another group. Null instead lets the thread end with its last group. */
export interface GroupInThread {
  /** Carries `ToThread` and `FromThread`. */
  readonly port: MessagePort
  readonly machine: NonNullable<MakeMachine['thread']>
  readonly cells: Int32Array
  /** See `DriverPorts.pulsed`. */
  readonly pulsed: boolean
}

export type Health = Extract<ReplicaInput, { kind: 'health' }>
export type CoreStats = Pick<ReplicaNode, 'stats' | 'counted' | 'tokens' | 'format'>

export type ToThread =
  /** Begins to load a core. The threads' clocks differ, so `uptimeMs` replaces `options.startedAt`. */
  | { readonly kind: 'load'; readonly options: ReplicaOptions; readonly meta: ReplicaMeta; readonly uptimeMs: Millis }
  | { readonly kind: 'chunk'; readonly header: SnapshotHeader; readonly chunk: number; readonly bytes: Uint8Array }
  | { readonly kind: 'record'; readonly bytes: Uint8Array }
  | {
      readonly kind: 'finish'
      readonly unfinished: UnfinishedSnapshot | undefined
      readonly time: KeptTime | undefined
      readonly health: Health
    }
  | { readonly kind: 'inputs'; readonly inputs: readonly ReplicaInput[] }
  | { readonly kind: 'stop' }

/** The core's fields at the time of its last effects. The statistics are sent only a few times per second. */
export interface CoreStatus {
  readonly end: ReplicaEnd
  readonly idle: boolean
  readonly resting: boolean
  readonly wantsFinalSnapshot: boolean
  readonly stats: CoreStats | undefined
}

export type FromThread =
  | { readonly kind: 'loaded'; readonly status: CoreStatus }
  | { readonly kind: 'refused'; readonly message: string; readonly cause: 'version' | 'machine' | 'data' }
  | { readonly kind: 'effects'; readonly effects: readonly ReplicaEffect[]; readonly status: CoreStatus }
  | { readonly kind: 'warning'; readonly message: string }

/**
 * Copies the byte arrays in a message. They may be views of a buffer that is about to be reused, and `postMessage`
 * would copy that whole buffer. `copies` lets messages with the same bytes share one copy.
 */
export function detached<T>(value: T, copies?: Map<Uint8Array, Uint8Array>): T {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) {
    const copy = copies?.get(value) ?? new Uint8Array(value)
    copies?.set(value, copy)
    return copy as T
  }
  if (Array.isArray(value)) return value.map((each: unknown) => detached(each, copies)) as T
  if (ArrayBuffer.isView(value)) return (value as unknown as Uint32Array).slice() as T
  const { buffer, start, end } = value as unknown as { buffer?: unknown; start: number; end: number }
  if (buffer instanceof Uint8Array)
    return { buffer: new Uint8Array(buffer.subarray(start, end)), start: 0, end: end - start } as T
  const copy = { ...value } as Record<string, unknown>
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = detached(copy[name], copies)
  return copy as T
}
