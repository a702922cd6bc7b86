// The commands and flags of etcdctl and consul that this program spells differently. They are never run: an error
// prints the translation.

/**
 * The commands, each with the words that replace it. The operands follow those words, unless the row ends in `.`. A
 * capital word stands for something that the user must fill in.
 */
export const FOREIGN_COMMANDS: readonly (readonly [typed: RegExp, meant: string])[] = [
  [/^(kv )?set\b/, 'kv put'],
  [/^(kv )?(cat|read|show)\b/, 'kv get'],
  [/^(kv )?keys\b/, 'kv ls'],
  [/^kv txn\b/, 'txn'],
  [/^(members?|nodes?|hosts?|replicas?|configsvc|servers?)( ls| list| status)?$/, 'status .'],
  [/^((endpoint|cluster) (status|list)|catalog nodes|operator raft list-peers|cluster|info)$/, 'status .'],
  [/^((endpoint|cluster|operator autopilot) health|cluster-health|health)$/, 'status --check .'],
  [/^endpoint hashkv$/, 'verify .'],
  [/^alarm( ls| list)?$/, 'doctor .'],
  [/^(member|host|node) add\b/, 'invite .'],
  [/^((member|node) (rm|del|delete|remove)|force-leave)\b/, 'host remove'],
  [/^(move-leader|operator raft transfer-leader)\b/, 'handover'],
  [/^(snapshot|backup) (save|create)\b/, 'backup'],
  [/^(snapshot|backup) (status|inspect|info|show)\b/, 'backup inspect'],
  [/^(snapshot|backup) restore\b/, 'init --listen HOST --restore'],
  [/^(leases?|sessions)( ls| list)?$/, 'session ls .'],
  [/^lease timetolive\b/, 'session ls .'],
  // etcdctl and the dashboard print 16 hexadecimal digits, which must not be read as the id of another session.
  [/^(lease|session) (revoke|rm|del|delete|remove|destroy)(?= [\da-f]{16}$)/, 'session revoke --lease'],
  [/^(lease revoke|session destroy)\b/, 'session revoke'],
  [/^(lease grant|session create)\b/, 'kv put KEY VALUE --ttl DURATION .'],
  [/^(lock|semaphores?)( ls| list)$|^semaphores$/, 'locks .'],
  [/^locks? (release|rm|del|delete|remove)\b/, 'unlock'],
  [/^(user add|acl token create)\b/, 'token create --scope read,write'],
  [/^((user|acl token) (ls|list)|tokens)$/, 'token ls .'],
  [/^(user|acl token) (rm|del|delete|remove)\b/, 'token revoke'],
  [/^(auth enable|acl bootstrap)$/, 'secure .'],
  [/^groups$/, 'group ls .'],
  [/^(monitor|logs?)$/, 'events --follow .'],
  [/^check perf$/, 'bench put .'],
  [/^agent$/, 'dev .'],
]

/** The commands that only etcdctl has. It can send them to any replica. */
export const ETCDCTL_ONLY =
  /^(compact(ion)?|defrag|role|auth|alarm disarm|lease keep-alive|user (get|passwd|(grant|revoke)-role))( |$)/

interface ForeignFlag {
  /** Whether a value follows the flag. */
  readonly takesValue?: true
  /** The flag that means the same, if one is needed. */
  readonly flag?: string
  /** The subcommand of `kv` that does what the flag asks of `kv get`. */
  readonly insteadOfGet?: readonly string[]
}

/** The flags by their names. consul writes them with one hyphen, and etcdctl with two. */
export const FOREIGN_FLAGS: ReadonlyMap<string, ForeignFlag> = new Map<string, ForeignFlag>([
  ['endpoints', { takesValue: true, flag: '--config' }],
  ['http-addr', { takesValue: true, flag: '--config' }],
  ['write-out', { takesValue: true, flag: '--output' }],
  ['w', { takesValue: true, flag: '--output' }],
  ['format', { takesValue: true, flag: '--output' }],
  ['json', { flag: '--output=json' }],
  ['detailed', { flag: '--output=json' }],
  ['command-timeout', { takesValue: true, flag: '--timeout' }],
  ['dial-timeout', { takesValue: true, flag: '--timeout' }],
  ['data-dir', { takesValue: true, flag: '--data' }],
  ['recurse', { flag: '--prefix' }],
  ['recursive', { flag: '--prefix' }],
  ['r', { flag: '--prefix' }],
  ['keys-only', { insteadOfGet: ['ls'] }],
  ['keys', { insteadOfGet: ['ls'] }],
  ['count-only', { insteadOfGet: ['count'] }],
  ['rev', { takesValue: true, flag: '--at' }],
  ['modify-index', { takesValue: true, flag: '--if-version' }],
  ['lease', { takesValue: true, flag: '--ttl=DURATION' }],
  ['from-key', { insteadOfGet: ['ls'] }],
  ['print-value-only', {}],
  ['cas', {}],
  ['cluster', {}],
  ['dev', {}],
])
