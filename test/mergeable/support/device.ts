// Workspaces whose disk is a Map, in processes that can crash at any step.
import { type CopyPorts, type CopyStorage, type MergeStore, Workspace, type WorkspaceOptions } from '@coppice/mergeable'
import { nextNumber } from '../../kit/next-number.ts'

/** One process. It crashes after a given number of writes and calls. */
class Life {
  readonly #steps: number
  #taken = 0
  #end: () => void = () => undefined
  /** Resolves when the process has crashed. */
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve))

  constructor(steps: number) {
    this.#steps = steps
  }

  /** A call in a crashed process never returns. */
  async step<T>(work: () => Promise<T>): Promise<T> {
    if (this.#taken++ < this.#steps) return work()
    this.#end()
    return new Promise<never>(() => undefined)
  }
}

/** A device with a workspace. `open` starts a new process on the disk that the last one has left. */
export class Device {
  wallMs = 1_000_000
  monotonicMs = 0
  life = new Life(0)
  readonly disk = new Map<string, string>()
  /** The characters of all records that were written. */
  written = 0
  readonly #store: MergeStore
  readonly #randomId: () => string

  constructor(store: MergeStore, randomId = () => `r${nextNumber('devices')}`) {
    this.#store = store
    this.#randomId = randomId
  }

  open(options?: WorkspaceOptions, steps = Infinity): Promise<Workspace> {
    const life = new Life(steps)
    this.life = life
    const { kv } = this.#store
    const store: MergeStore = {
      kv: {
        merge: (edits, call) => life.step(() => kv.merge(edits, call)),
        getMergeable: (key, call) => life.step(() => kv.getMergeable(key, call)),
        bytes: kv.bytes,
      },
    }
    return Workspace.open(store, this.ports(life), options)
  }

  ports(life = new Life(Infinity)): CopyPorts {
    const disk = this.disk
    const storage: CopyStorage = {
      read: async (name) => disk.get(name),
      write: (records) =>
        life.step(async () => {
          for (const [name, text] of records) {
            this.written += text?.length ?? 0
            if (text === undefined) disk.delete(name)
            else disk.set(name, text)
          }
        }),
      close: async () => undefined,
    }
    return {
      storage,
      wallMs: () => this.wallMs,
      monotonicMs: () => this.monotonicMs,
      randomId: this.#randomId,
      after: (_, run) => {
        const timer = setImmediate(run)
        return () => clearImmediate(timer)
      },
    }
  }
}
