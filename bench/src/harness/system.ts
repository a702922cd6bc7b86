// What the benchmarks can do to a replicated store, whether it is Coppice or etcd.
import { until } from './kit.ts'

/** The deadline for a step that copies or replays a large store. */
export const LONG_MS = 1_200_000

/** A running cluster. Its members are numbered in the order of `addresses`, at which they serve etcd's API. */
export interface System {
  readonly addresses: readonly string[]
  /** The directory that holds all data. */
  readonly dir: string
  dirOf(member: number): string
  /** The processes of all servers. */
  pids(): number[]
  /** The processes that hold the data, by member. */
  memberPids(): number[]
  leader(): Promise<number>
  /** A member that does not lead, and a spare if there is one. */
  bystander(): Promise<number>
  /** Grows with each epoch or election. */
  epochs(): Promise<number>
  /** Kills a member, and resolves when it runs again. */
  crash(member: number): Promise<void>
  /** Resolves when the cluster is whole again, with the number of epochs or elections that the restart explains. */
  restart(member: number, signal: NodeJS.Signals): Promise<number>
  killAll(): Promise<unknown>
  startAll(): Promise<unknown>
  /** Kills a member, and starts it without its data. */
  wipe(member: number): Promise<void>
  /** Resolves when a wiped member also has the key history. */
  historyCopied(): Promise<unknown>
  backup(file: string): Promise<unknown>
}

export function eventually<T>(what: string, ask: () => Promise<T | undefined | false>): Promise<T> {
  return until(what, ask, LONG_MS)
}
