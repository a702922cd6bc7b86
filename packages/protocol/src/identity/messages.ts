// The records and messages with which servers identify the processes that run their stores (PROTOCOL M1, M2).
import * as z from 'zod/mini'

const text = z.string().check(z.maxLength(255))
/** `moves` grows whenever the store is admitted at another address. */
const residence = z.object({ address: text, moves: z.int().check(z.gte(0)) })
/** The address at which a store was admitted. */
export type Residence = z.infer<typeof residence>

const serverProcess = z.extend(residence, {
  id: text,
  storeId: text,
  incarnation: text,
  uptimeMs: z.number(),
})
/** One start of a server, as its handshake describes it. */
export type ServerProcess = z.infer<typeof serverProcess>

/** With `yieldsTo`, the sender stops in favor of the process at that address. */
export const inquirySchema = z.object({ from: serverProcess, yieldsTo: z.optional(text) })
/** The question whether another process runs the sender's store. */
export type Inquiry = z.infer<typeof inquirySchema>

export const testimonySchema = z.object({
  /** Whether the answering process itself waits to be admitted. */
  isWaiting: z.boolean(),
  isLeader: z.boolean(),
  isRelocated: z.boolean(),
  configServers: z.array(z.object({ id: text, address: text })),
  /** Where the store in question was last admitted. */
  residence: z.optional(residence),
  /** Another process with that store, to which the answering server has a link. */
  linked: z.optional(serverProcess),
})
/** A server's answer to an inquiry. */
export type Testimony = z.infer<typeof testimonySchema>

export const residencesSchema = z.object({
  own: z.extend(residence, { storeId: text }),
  /** The other servers that have ever moved. */
  others: z.array(z.extend(residence, { id: text, storeId: text })),
  /** The given config servers that have agreed with the store (M4). */
  confirmed: z.optional(z.array(z.object({ id: text, address: text }))),
})
/** The durable state of a `StoreGuard`. */
export type Residences = z.infer<typeof residencesSchema>

/** Orders the residences of one store. The address separates two copies that were admitted at the same time. */
export function compareResidences(a: Residence, b: Residence): number {
  if (a.address === b.address || (a.moves === 0 && b.moves === 0)) return 0
  return a.moves - b.moves || (a.address < b.address ? 1 : -1)
}

/** M1: whether `rival` takes the place of `holder`. The later move wins, and otherwise the older process. */
export function displaces(rival: ServerProcess, holder: ServerProcess): boolean {
  return (compareResidences(rival, holder) || rival.uptimeMs - holder.uptimeMs) > 0
}
