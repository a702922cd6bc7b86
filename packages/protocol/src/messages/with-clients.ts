// What clients and servers say to each other beside operations and reads, and their answers.
import { z } from 'zod'
import {
  adminResultSchema,
  configServerChangeSchema,
  configStateSchema,
  configurationSchema,
  nodeIdSchema,
  serverSchema,
} from '../config-state.js'
import { MAX_MEMBERS, MAX_ZONE_CHARS } from '../limits.js'
import { affinitySchema } from '../params.js'
import { denied, tokensAnswer, tokensRequest } from './access.js'
import { fullIn, group, index, memory, nobodyOrNode, tag, text } from './fields.js'

const statusRequest = z.strictObject({ kind: z.literal('status'), requestId: index })
export const processStatusSchema = z.strictObject({
  id: nodeIdSchema,
  group,
  role: z.enum(['configsvc', 'leader', 'primary', 'backup', 'spare']),
  pid: index,
  /**
   * Since its process started, ms: after a restart it is less than before, also where pids are
   * alike (containers).
   */
  uptimeMs: index,
  address: z.string(),
  epoch: index,
  nextIndex: index,
  commitIndex: index,
  durableIndex: index,
  /** `none`, or the milliseconds it still holds. */
  lease: z.union([z.literal('none'), z.number()]),
  sealedFor: index,
  /**
   * First index its log can ship, and the bytes from there on; what a copy of its state and the log
   * behind it would ship.
   */
  base: index,
  logBytes: index,
  fullBytes: index,
  /** Plain words about anything an operator should know; '' when all is well. */
  note: text,
  /** The same with a code for each part; read them with `conditionsOf`. Since protocol 8. */
  conditions: z
    .array(z.strictObject({ code: tag, message: text, server: nodeIdSchema.optional(), index: index.optional() }))
    .optional(),
  version: z.string(),
  /**
   * Highest version of the wire protocol that it speaks; released servers before 4 do not say it.
   */
  protocol: index.optional(),
  /** Room on the disk of its data directory; a replica says it since protocol 4. */
  freeDiskBytes: index.optional(),
  /** Clients connected now that a closed cluster would refuse. Since protocol 5. */
  lacking: index.optional(),
  /** Since protocol 6, where it is known. */
  memory: memory.optional(),
  /** Since protocol 6. */
  fullIn: fullIn.optional(),
  /** The version of the machine that its group goes by: a replica says it since protocol 7. */
  machine: tag.optional(),
})
/** How one server is: a line of `coppice status`. */
export type ProcessStatus = z.infer<typeof processStatusSchema>
const statusAnswer = z.strictObject({ kind: z.literal('statusAnswer'), requestId: index, status: processStatusSchema })

/**
 * State hash of a member, for comparing members at one index (I9). `index` 0: the primary chooses
 * one, and all members take theirs there.
 */
const hashRequest = z.strictObject({ kind: z.literal('hash'), requestId: index, index })
/**
 * `index`: of what is said. Of a hash that was begun it is said again and again until the hash is
 * `done`.
 */
const hashAnswer = z.strictObject({
  kind: z.literal('hashAnswer'),
  requestId: index,
  index,
  /** `missed`: this server has taken no hash at that index. `notPrimary`: it cannot choose one. */
  state: z.enum(['running', 'done', 'missed', 'notPrimary']),
  hash: z.string(),
})

/** What time is it? The primary knows. Since protocol 4. */
const timeRequest = z.strictObject({ kind: z.literal('time'), requestId: index })
const timeAnswer = z.strictObject({
  kind: z.literal('timeAnswer'),
  requestId: index,
  /** null: this server does not lead, or cannot show that it still does. */
  range: z
    .strictObject({
      /** True time since 1970: no earlier than this. */
      earliestMs: index,
      /** And no later; null: nothing vouches for that. */
      latestMs: index.nullable(),
    })
    .nullable(),
})

const getConfig = z.strictObject({ kind: z.literal('getConfig'), requestId: index, group })
const config = z.strictObject({
  kind: z.literal('config'),
  requestId: index,
  leader: nobodyOrNode,
  /** null: this server knows no such group (yet). */
  configuration: configurationSchema.nullable(),
  /** The group was removed, and none will have its name again. Since protocol 7. */
  ended: z.literal(true).optional(),
})
/** The whole register of a group, from the leader or the newest this server learned. */
const getGroup = z.strictObject({ kind: z.literal('getGroup'), requestId: index, group })
const groupAnswer = z.strictObject({
  kind: z.literal('groupAnswer'),
  requestId: index,
  leader: nobodyOrNode,
  state: configStateSchema.nullable(),
})
const admin = z.strictObject({
  kind: z.literal('admin'),
  requestId: index,
  /** Unique name of this request across retries. */
  adminId: tag,
  group,
  /**
   * Members of the next epoch, primary first; of a hand-over only its primary, the members stay.
   */
  to: z.array(nodeIdSchema).max(MAX_MEMBERS),
  handover: z.literal(true).optional(),
  /**
   * Instead of a change of members, with `to` empty: whether the primary follows its writers from
   * now on.
   */
  affinity: affinitySchema.shape.mode.optional(),
  /** Instead of all that: the group ends, and its name is free again. Since protocol 7. */
  remove: z.literal(true).optional(),
  /**
   * Instead of all that: these replicas are lost and leave the register. If one is a member, the request only starts an
   * epoch without them, and a second request unregisters them. Since protocol 8.
   */
  unregister: z.array(nodeIdSchema).min(1).max(MAX_MEMBERS).optional(),
})
/** P6: one config server in or out, or one in and then one out; answered like `admin`. */
const changeConfigServers = z.strictObject({
  kind: z.literal('changeConfigServers'),
  requestId: index,
  adminId: tag,
  change: configServerChangeSchema,
})
const adminAnswer = z.strictObject({
  kind: z.literal('adminAnswer'),
  requestId: index,
  leader: nobodyOrNode,
  /** null: this server does not lead; ask `leader`. */
  result: adminResultSchema.nullable(),
})
export const clientToConfigSchema = z.discriminatedUnion('kind', [
  statusRequest,
  getConfig,
  getGroup,
  admin,
  changeConfigServers,
])
/** What clients ask a config server. */
export type ClientToConfig = z.infer<typeof clientToConfigSchema>
export const configToClientSchema = z.discriminatedUnion('kind', [
  statusAnswer,
  config,
  groupAnswer,
  adminAnswer,
  denied,
])
/** What it answers. */
export type ConfigToClient = z.infer<typeof configToClientSchema>
/**
 * Where the client at the other end of this connection stands; said when it opens and whenever an
 * epoch begins. Needs no answer.
 */
const clientZone = z.strictObject({ kind: z.literal('zone'), zone: z.string().min(1).max(MAX_ZONE_CHARS) })
export const clientToReplicaControlSchema = z.discriminatedUnion('kind', [
  statusRequest,
  hashRequest,
  getConfig,
  clientZone,
  timeRequest,
  tokensRequest,
])
/** What clients say to a replica beside operations and reads. */
export type ClientToReplicaControl = z.infer<typeof clientToReplicaControlSchema>
/**
 * Primary → its clerks: members of the epoch that is being prepared, so that links to them are open
 * when it begins.
 */
const announced = z.strictObject({ kind: z.literal('announced'), epoch: index, members: z.array(serverSchema) })
export const replicaToClientControlSchema = z.discriminatedUnion('kind', [
  statusAnswer,
  hashAnswer,
  config,
  announced,
  timeAnswer,
  tokensAnswer,
  denied,
])
/** What it says to them beside replies. */
export type ReplicaToClientControl = z.infer<typeof replicaToClientControlSchema>
