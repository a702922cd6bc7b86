// Hints for the commands and flags of etcdctl and consul that this program spells differently, and for the
// usual guesses at other commands. Commander itself suggests the names that are only misspelt. A hint repeats
// nothing that was typed, which may be a password.

const START_CONFIG_SERVER = 'server configsvc --id ID --listen HOST:PORT --peers ID=HOST:PORT,… --data DIR'
const START_REPLICA = 'server replica --id ID --listen HOST:PORT --config HOST:PORT,… --data DIR'

/** The start of a command line, and the commands that may be meant. A capital word is for the user to fill in. */
export const COMMAND_HINTS: readonly (readonly [typed: RegExp, ...meant: string[]])[] = [
  [/^(kv )?get .*--?count-only/, 'kv count PREFIX'],
  [/^((kv )?get .*--?keys(-only)?|(kv )?keys|ls|list)\b/, 'kv ls PREFIX'],
  [/^(kv )?get (.*--from-key|[^- ]\S* [^- ]\S*$)/, 'kv ls --start KEY --end KEY'],
  [/^(get|(kv )?(cat|read|show))\b/, 'kv get KEY'],
  [/^(put|(kv )?set)\b/, 'kv put KEY VALUE'],
  [/^(del|delete|rm)\b/, 'kv del KEY'],
  [/^watch\b/, 'kv watch PREFIX'],
  [/^kv txn\b/, 'txn FILE'],
  [/^((endpoint|cluster|operator autopilot) health|cluster-health|health)\b/, 'status --check'],
  [/^endpoint hashkv\b/, 'verify'],
  [/^(member|host|node) add\b/, 'invite'],
  [/^((member|node) (rm|del|delete|remove)|force-leave)\b/, 'host remove ID'],
  [/^(move-leader|operator raft transfer-leader)\b/, 'handover ID'],
  [
    /^(members?|nodes?|hosts|replicas|servers|endpoint|cluster|catalog nodes|operator raft list-peers|info)\b/,
    'status',
  ],
  [/^(host|replica|configsvc|server) (ls|list|status)\b/, 'status'],
  [/^alarm( ls| list|$)/, 'doctor'],
  [/^(snapshot|backup) (save|create)\b/, 'backup FILE'],
  [/^(snapshot|backup) (status|info|show)\b|^snapshot inspect\b/, 'backup inspect FILE'],
  [/^(snapshot|backup) restore\b/, 'init --listen HOST --restore FILE'],
  // etcdctl prints 16 hexadecimal digits, which must not be read as the id of another session.
  [/^lease revoke\b|^session \w+ [\da-f]{16}$/, 'session revoke --lease ID'],
  [/^session destroy\b/, 'session revoke ID'],
  [/^(lease grant|session create)\b/, 'kv put KEY VALUE --ttl DURATION'],
  [/^(leases?( ls| list| timetolive|$)|sessions\b)/, 'session ls'],
  [/^(lock (ls|list)$|semaphores?\b)/, 'locks'],
  [/^locks (release|rm|del|delete|remove)\b/, 'unlock NAME'],
  [/^lock [^- ]\S*($| [^-])/, 'lock NAME -- COMMAND'],
  [/^(queues?|jobs) (dead|failed)\b/, 'queue jobs QUEUE --state dead'],
  [/^(settings?|config (set|get|show|ls|list))\b/, 'help settings'],
  [/^(user add|acl token create)\b/, 'token create NAME --scope read,write'],
  [/^((user|acl token) (ls|list)|tokens)\b/, 'token ls'],
  [/^(user|acl token) (rm|del|delete|remove)\b/, 'token revoke NAME'],
  [/^(auth enable|acl bootstrap)\b/, 'secure'],
  [/^(monitor|logs?)\b/, 'events --follow'],
  [/^check perf\b/, 'bench put'],
  [/^agent\b/, 'dev'],
  [/^(start|up|serve)\b/, 'dev    # a whole cluster on this host', 'run    # a host that "init" or "join" has set up'],
  [/^configsvc (start|run|--(?!help))/, START_CONFIG_SERVER],
  [/^replica (start|run|--(?!help))/, START_REPLICA],
  [/^server (start|run|--(?!help))/, START_CONFIG_SERVER, START_REPLICA],
]

/** The commands that only etcdctl has. It can send them to any replica. */
const ETCDCTL_ONLY = /^(compact(ion)?|defrag|role|auth|alarm disarm|lease keep-alive|user)\b/
const ETCDCTL = 'etcdctl --endpoints REPLICA …'

/** consul writes a flag with one hyphen, and etcdctl with two. */
export const FLAG_HINTS: readonly (readonly [typed: RegExp, meant: string])[] = [
  [/^--?(endpoints|http-addr)$/, '--config HOST:PORT'],
  [/^--?(write-out|format|json|detailed)$/, '--output json'],
  [/^--(command|dial)-timeout$/, '--timeout DURATION'],
  [/^--?data-dir$/, '--data DIR'],
  [/^--?(recurse|recursive)$/, '--prefix PREFIX'],
  [/^--rev$/, '--at VERSION'],
  [/^-modify-index$/, '--if-version VERSION'],
  [/^(--lease|-ttl)$/, '--ttl DURATION'],
]

/** `words` are those of a rejected command line, without the global options. Returns the lines to print. */
export function hintsFor(words: readonly string[]): string[] {
  const own = words.slice(0, words.includes('--') ? words.indexOf('--') : undefined)
  const line = own.join(' ').replace(/^(--?(endpoints|http-addr)[= ]\S+ )/, '')
  const [, ...commands] = COMMAND_HINTS.find(([typed]) => typed.test(line)) ?? []
  const flags = own.flatMap((word) => {
    const name = word.split('=')[0]!
    return FLAG_HINTS.filter(([typed]) => typed.test(name)).map(([, meant]) => `in place of ${name}, write ${meant}`)
  })
  if (commands.length > 0) return [...commands.map((command) => `try: coppice ${command}`), ...flags]
  return ETCDCTL_ONLY.test(line) ? [`try: ${ETCDCTL}`] : flags
}
