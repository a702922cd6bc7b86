// The access table says who may use each HTTP route and each command, and what its reply holds. The rows are written by
// hand, so that no change widens access unnoticed. A new route or command needs one row; access-table.test.ts names
// those that lack it.
import type { Scope } from '@coppice/protocol'

export const GROUPS = ['main', 'payroll'] as const
export type Group = (typeof GROUPS)[number]

/**
 * The data of each group. All of it lies outside the prefix shop/, and begins with the group's name.
 * - `data`: the key GROUP-key with its value, and the dead job GROUP-job with its payload and error.
 * - `locks`: the held lock GROUP-lock.
 * - `names`: the queue GROUP-queue, and the quota of GROUP-quota/.
 * - `tokens`: the name of the token GROUP-token.
 * - `clients`: the fingerprint of that token.
 */
export type Fact = 'data' | 'locks' | 'names' | 'tokens' | 'clients'

export interface Caller {
  /** The scopes of its token in each group in which that is valid. */
  readonly scopes?: Partial<Record<Group, readonly Scope[]>>
  /** Whether a prefix or a role confines it to shop/. */
  readonly isConfined?: true
  readonly is?: 'operator' | 'user' | 'replica' | 'config'
}

const ALL = ['read', 'write', 'lock', 'admin'] as const

export const CALLERS = {
  stranger: {},
  revoked: {},
  expired: {},
  join: {},
  metrics: { scopes: { main: ['metrics'] } },
  read: { scopes: { main: ['read'] } },
  write: { scopes: { main: ['write'] } },
  lock: { scopes: { main: ['lock'] } },
  prefixed: { scopes: { main: ['read', 'write', 'lock'] }, isConfined: true },
  user: { scopes: { main: ['read', 'write', 'lock'] }, isConfined: true, is: 'user' },
  root: { scopes: { main: ALL }, is: 'user' },
  admin: { scopes: { main: ALL } },
  operator: { scopes: { main: ALL }, is: 'operator' },
  payroll: { scopes: { payroll: ALL } },
  both: { scopes: { main: ['read'], payroll: ['read'] } },
  'revoked in payroll': { scopes: { main: ['read'] } },
  replica: { is: 'replica' },
  config: { is: 'config' },
} as const satisfies Record<string, Caller>
export type CallerName = keyof typeof CALLERS

/**
 * - `token`: any valid token of the group. A scope: a token of the group with that scope and without prefixes.
 * - `operator`: the token that `init` prints. `server`, `config`: the certificate of any server, or of a config server.
 */
export type Need = 'nothing' | 'token' | 'read' | 'write' | 'lock' | 'admin' | 'operator' | 'server' | 'config'

export interface Row {
  /** All that the caller needs. */
  readonly needs: Need | readonly Need[]
  /** The facts that a reply can hold. Each caller must get only those of them that `mayKnow` allows. */
  readonly reveals?: readonly Fact[]
  /** Whether other tokens of the group may be served too, with their own part or if nothing is to be done. */
  readonly isFiltered?: true
  /** A caller that has the rest, but lacks this, may be served or refused. */
  readonly mayAlsoNeed?: Need
  /** Whether the operator's token may use it in every group. */
  readonly isForOperator?: true
}

export interface RouteRow extends Row {
  /** GROUP stands for the group, and KEY for its key in hexadecimal. A POST gets an invalid body, and changes nothing. */
  readonly query?: string
  /** Why a host with key-value stores does not serve it. */
  readonly absent?: string
}

export interface CommandRow extends Row {
  /** The rest of the command line. GROUP is the group, SESSION the id of its session, REPLICA an address, and DIR a directory with txn.json. */
  readonly args?: string
  /** Why only the callers that it refuses run it. */
  readonly onlyRefused?: string
}

const isServer = ({ is }: Caller): boolean => is === 'replica' || is === 'config'

function has(caller: Caller, group: Group, need: Need): boolean {
  const scopes = caller.scopes?.[group] ?? []
  if (need === 'nothing') return true
  if (need === 'config') return caller.is === 'config'
  if (isServer(caller)) return true
  if (need === 'server') return false
  if (need === 'operator') return caller.is === 'operator' && group === 'main'
  return need === 'token' ? scopes.length > 0 : scopes.includes(need) && caller.isConfined !== true
}

/** Undefined if the caller may be served or refused. */
export function isAllowed(caller: Caller, group: Group, row: Row): boolean | undefined {
  if (row.isForOperator === true && caller.is === 'operator') return true
  if ([row.needs].flat().every((need) => has(caller, group, need)))
    return has(caller, group, row.mayAlsoNeed ?? 'nothing') || undefined
  return row.isFiltered === true && has(caller, group, 'token') ? undefined : false
}

/** The rule of docs/operating/security.md: what a caller may learn of a group, by any route or command. */
export function mayKnow(caller: Caller, group: Group, fact: Fact): boolean {
  const hasOneOf = (...needs: Need[]): boolean => needs.some((need) => has(caller, group, need))
  if (caller.is === 'operator') return true
  switch (fact) {
    case 'data':
      return hasOneOf('read', 'admin')
    case 'locks':
      return hasOneOf('read', 'lock', 'admin')
    case 'names':
    case 'tokens':
      return caller.scopes?.main?.includes('metrics') === true || (hasOneOf('token') && caller.isConfined !== true)
    case 'clients':
      return caller.is === 'user' ? hasOneOf('admin') : hasOneOf('token')
  }
}

const PUBLIC = { needs: 'nothing' } as const
const TOKEN = { needs: 'token' } as const
/** A report of limits names the token that uses the most. */
const USE = { needs: 'token', reveals: ['names', 'tokens'] } as const
const ADMIN = { needs: 'admin' } as const
const OPERATOR = { needs: 'operator' } as const
const SERVER = { needs: 'server' } as const
const WORK = { needs: 'token', absent: 'only a user-defined state machine has pending work' } as const

/** The routes that the dashboard also offers below /page, and forwards to a member. */
const OF_DATA: Record<string, RouteRow> = {
  '/keys': { needs: 'read', query: 'query=value&key=KEY', reveals: ['data'] },
  '/keys/change': TOKEN,
  '/locks': { needs: 'read', isFiltered: true, reveals: ['locks'] },
  '/sessions': { needs: 'read', isFiltered: true },
  '/queues': { needs: 'read', isFiltered: true, reveals: ['names'] },
  '/queues/jobs': { needs: 'read', query: 'queue=GROUP-queue&state=dead', reveals: ['data'] },
  '/queues/change': TOKEN,
  '/work': WORK,
  '/work/cancel': WORK,
  '/work/retry': WORK,
}

export const ROUTE_ROWS: Readonly<Record<string, RouteRow>> = {
  '/livez': PUBLIC,
  '/livez/serializable_read': PUBLIC,
  '/readyz': PUBLIC,
  '/readyz/data_corruption': PUBLIC,
  '/readyz/serializable_read': PUBLIC,
  '/readyz/linearizable_read': PUBLIC,
  '/readyz/non_learner': PUBLIC,
  '/readyz/current_copy': PUBLIC,

  '/status': TOKEN,
  '/stats': USE,
  '/summary': TOKEN,
  '/metrics': { ...TOKEN, reveals: ['names'] },
  '/events': TOKEN,
  '/history': TOKEN,
  '/process': USE,
  '/formats': TOKEN,
  '/liveness': TOKEN,

  '/audit': { ...SERVER, reveals: ['tokens'] },
  '/clients': { needs: 'admin', isFiltered: true, reveals: ['clients'] },
  '/tokens': { ...ADMIN, isForOperator: true, reveals: ['tokens', 'clients'] },

  '/backup': { ...ADMIN, isForOperator: true, reveals: ['data', 'locks', 'names', 'tokens', 'clients'] },
  '/backup/code': { ...ADMIN, isForOperator: true },
  '/backup/source': { ...TOKEN, isForOperator: true },
  '/succession': PUBLIC,

  '/groups': TOKEN,
  '/groups/host': OPERATOR,
  '/groups/upload': OPERATOR,
  '/groups/restore': OPERATOR,
  '/groups/drop': OPERATOR,

  ...OF_DATA,
  ...Object.fromEntries(Object.entries(OF_DATA).map(([path, row]) => [`/page${path}`, row])),
  '/': TOKEN,
  '/page/*': TOKEN,
  '/page/look': TOKEN,
  '/page/past': TOKEN,
  '/page/do': { ...TOKEN, absent: 'only a development cluster can be broken on purpose' },

  '/door': PUBLIC,
  '/client-ca': PUBLIC,
  '/request': PUBLIC,
  '/certificate': PUBLIC,
  '/close': SERVER,
  '/certificate-names': SERVER,
  '/client-trust': SERVER,
  '/renew-now': { needs: 'config' },
  '/dial-back': PUBLIC,
  '/join': PUBLIC,
  '/renew': PUBLIC,
  '/reissue': SERVER,
  '/client-certificate': SERVER,
  '/authority': { needs: 'config' },
}

/** These commands act on what all groups share, so they need their rights in `main`, whatever group is selected. */
export const OF_CLUSTER = /^(size|host|configsvc|group|restart|certs|secure|audit|invite)\b/

/** The commands that present no token, because they work on local files and processes. */
export const LOCAL_COMMANDS: readonly string[] = [
  ...['dev', 'init', 'join', 'run', 'server configsvc', 'server replica', 'restore', 'recover', 'reset-cluster-id'],
  ...['backup ls', 'backup inspect', 'backup verify', 'backup extract', 'backup keygen'],
  ...['chaos kill', 'chaos pause', 'chaos resume', 'sim', 'check-history', 'version', 'completion', 'help'],
]

const ENDLESS = 'it does not end'
const MACHINE = 'it needs a user-defined state machine'
const CHANGES = 'it would change the cluster'
const READS = { needs: 'read', isFiltered: true, reveals: ['data'] } as const

/** `bench put` stands for all workloads. */
export const COMMAND_ROWS: Readonly<Record<string, CommandRow>> = {
  'kv get': { needs: 'read', args: 'GROUP-key', reveals: ['data'] },
  'kv put': { needs: 'write', args: 'scratch 1' },
  'kv del': { needs: 'write', args: 'scratch' },
  'kv ls': READS,
  'kv watch': { needs: 'read', args: 'GROUP-key --from 1', onlyRefused: ENDLESS },
  'kv cond-put': { needs: ['read', 'write'], args: 'GROUP-key wrong other' },
  'kv count': { needs: 'read' },
  'kv du': { needs: 'read', isFiltered: true },
  'kv incr': { needs: ['read', 'write'], args: 'counter' },
  'kv merge': { needs: ['read', 'write'], args: 'merged --type text --mine DIR/txn.json' },
  'kv history': { needs: 'read', args: 'GROUP-key', reveals: ['data'] },
  'kv diff': { ...READS, args: '--from 1' },
  'kv undo': { ...READS, args: '--prefix GROUP- --to 3 --dry-run' },
  'kv purge-history': { ...ADMIN, args: '--before 2 --yes', onlyRefused: CHANGES },
  'kv import': { needs: 'write', args: 'DIR/txn --prefix imported/', mayAlsoNeed: 'read' },
  'kv export': { ...READS, args: '-', reveals: ['data', 'names'] },
  txn: { needs: 'write', args: 'DIR/txn.json' },
  import: { needs: ['read', 'write'], args: '--from DIR/txn.json', onlyRefused: 'it needs an etcd' },

  'queue ls': { needs: 'read', isFiltered: true, reveals: ['names'] },
  'queue show': { needs: 'read', args: 'GROUP-queue', reveals: ['data'] },
  'queue jobs': { needs: 'read', args: 'GROUP-queue', reveals: ['data'] },
  'queue clear': { needs: 'write', args: 'GROUP-queue --state dead --yes', onlyRefused: CHANGES, mayAlsoNeed: 'read' },
  'queue limit': { needs: 'write', args: 'GROUP-queue --running 5', mayAlsoNeed: 'read' },
  'queue pause': { needs: 'write', args: 'GROUP-queue', mayAlsoNeed: 'read' },
  'queue resume': { needs: 'write', args: 'GROUP-queue', mayAlsoNeed: 'read' },
  'queue retry': { needs: 'write', args: 'GROUP-queue missing', mayAlsoNeed: 'read' },
  'queue cancel': { needs: 'write', args: 'GROUP-queue missing', mayAlsoNeed: 'read' },

  lock: { needs: 'lock', args: 'free -- true' },
  locks: { needs: 'read', isFiltered: true, reveals: ['locks'] },
  unlock: { needs: 'lock', args: 'GROUP-lock', onlyRefused: CHANGES },
  elect: { needs: 'lock', args: 'office --once -- true' },
  leader: { needs: 'read', args: 'office', isFiltered: true },
  'session ls': { needs: 'read', isFiltered: true },
  'session revoke': { ...ADMIN, args: 'SESSION', onlyRefused: CHANGES },
  'work list': { ...TOKEN, onlyRefused: MACHINE },
  'work cancel': { ...ADMIN, args: '1', onlyRefused: MACHINE },
  'work retry': { ...ADMIN, args: '1', onlyRefused: MACHINE },
  skip: { ...ADMIN, args: '1', onlyRefused: MACHINE },

  status: TOKEN,
  doctor: { ...TOKEN, reveals: ['names'] },
  events: TOKEN,
  epochs: TOKEN,
  alerts: TOKEN,
  ids: { ...PUBLIC, args: 'sessions' },
  verify: { ...ADMIN, isFiltered: true },
  // The row of /backup says what the file holds.
  backup: { ...ADMIN, args: 'DIR/GROUP.backup' },

  'token create': { ...ADMIN, args: '--scope read' },
  'token ls': { ...ADMIN, reveals: ['tokens'] },
  'token rotate': { ...ADMIN, args: 'spare' },
  'token revoke': { ...ADMIN, args: 'revoked' },
  'quota set': { ...ADMIN, args: 'scratch/ 1MiB' },
  'quota ls': { needs: 'read', isFiltered: true, reveals: ['names'] },
  'quota rm': { ...ADMIN, args: 'scratch/' },
  'certs ls': TOKEN,
  'certs ca': SERVER,
  'certs names': SERVER,
  'certs client-ca': { ...SERVER, args: '--no-require' },
  'certs rotate-ca': { ...SERVER, onlyRefused: CHANGES },
  secure: { ...SERVER, onlyRefused: CHANGES },
  audit: { ...SERVER, args: '-n 10000', reveals: ['tokens'] },
  invite: SERVER,

  size: { ...ADMIN, args: '3', onlyRefused: CHANGES },
  handover: { ...ADMIN, args: 'r1', isFiltered: true },
  reconfigure: { ...ADMIN, args: '--to r1', onlyRefused: CHANGES },
  'replica add': { ...ADMIN, args: 'r2', onlyRefused: CHANGES },
  'replica remove': { ...ADMIN, args: 'r1', onlyRefused: CHANGES },
  'replica replace': { ...ADMIN, args: 'r1 r2', onlyRefused: CHANGES },
  'host remove': { ...ADMIN, args: 'r1', onlyRefused: CHANGES },
  'host promote': { ...ADMIN, args: 'r1', isFiltered: true, onlyRefused: CHANGES },
  'host demote': { ...ADMIN, args: 'r1', onlyRefused: CHANGES },
  'configsvc add': { ...ADMIN, args: 'c2=REPLICA', onlyRefused: CHANGES },
  'configsvc remove': { ...ADMIN, args: 'c1', onlyRefused: CHANGES },
  'configsvc replace': { ...ADMIN, args: 'c1 --with c2=REPLICA', onlyRefused: CHANGES },
  restart: { ...ADMIN, args: '--exec false', onlyRefused: CHANGES },
  affinity: { ...ADMIN, args: 'auto' },
  // lease-reads needs `admin` in all groups, which no token of this table has.
  'lease-reads': { ...SERVER, args: 'on' },
  timeouts: { ...ADMIN, args: '--reset' },
  'group create': { ...OPERATOR, args: 'another', onlyRefused: CHANGES },
  'group extend': { ...OPERATOR, args: 'payroll', isFiltered: true },
  'group ls': TOKEN,
  'group rm': { ...SERVER, args: 'payroll --yes', onlyRefused: CHANGES },
  'bench put': { needs: 'token', args: '--seconds 1', onlyRefused: 'it takes long' },
}
