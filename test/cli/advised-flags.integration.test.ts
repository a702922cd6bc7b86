// A flag in a message belongs to a command that the message names, to the command that is running, or to every
// command that runs servers. A command for a cluster is built by the one function that names that cluster.
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import { parseSync, Visitor, type Node } from 'oxc-parser'
import { expect, test } from 'vitest'
import { buildProgram } from '../../packages/cli/src/program.ts'

const PACKAGES = fileURLToPath(new URL('../../packages', import.meta.url))
const FLAG = /(?<![\w-])--[a-z][a-z-]*[a-z](?![\w-])/g
/** Shell scripts, the command lines of etcd and of a wrapped command, and flags of Node, age, du and Kubernetes. */
const OF_OTHER_PROGRAMS =
  /^# bash[^]*|^ *etcd(ctl)? .*|etcd's --\S+| -- .*|--(max-old-space-size|permission-audit|permission|cpu-prof|decrypt|armor|inodes|skip-hash-check|etcd-\w+file)/gm
/** Any of these may be running when a server speaks, or when a finding tells how to start one. */
const SERVING = ['server', 'dev', 'init', 'join', 'run']
/** Code that only certain commands reach, although their modules do not import it. */
const REACHED_BY: Record<string, string[]> = {
  'cli/src/convention/doubts.ts': ['locks'],
  'cli/src/convention/hints.ts': ['kv'],
  'cli/src/convention/prefix.ts': ['kv', 'locks'],
  'cli/src/convention/synonyms.ts': ['kv', 'group', 'init', 'recover'],
  'server/src/backup/storage/backup-file.ts': ['backup'],
  'server/src/backup/storage/encryption.ts': ['backup', 'restore', 'init', 'dev'],
  // Only servers that were given --cert report its conflicts.
  'server/src/security/server-security.ts': ['server'],
  'server/src/start/replica.ts': ['server'],
}

/** The functions that build a printed command, each with the position of the command's own arguments. */
const ARGS_AT: Record<string, number> = { printedCommand: 0, serverCommandOf: 0, commandOf: 1 }
const BUILT = '⟨'

const program = buildProgram()
const sources = new Map(
  readdirSync(PACKAGES).flatMap((name) =>
    readdirSync(join(PACKAGES, name, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => [join(name, 'src', file), readFileSync(join(PACKAGES, name, 'src', file), 'utf8')] as const),
  ),
)

/** The commands run these features of `server`. */
const isOfFeature = (file: string): boolean => /^server\/src\/(backup|security)\//.test(file) && !(file in REACHED_BY)
const featureFileOf = new Map(
  [...sources]
    .filter(([file]) => isOfFeature(file))
    .flatMap(([file, source]) =>
      [...source.matchAll(/^export (?:async )?(?:function|class|const) (\w+)/gm)].map(([, name]) => [name!, file]),
    ),
)

/** The commands whose modules import each file of `cli` or of a feature, directly or indirectly. */
const importers = new Map<string, Set<string>>()
function markImports(file: string, command: string): void {
  const known = importers.get(file) ?? new Set()
  if (known.has(command) || !(file.startsWith('cli/') || isOfFeature(file))) return
  importers.set(file, known.add(command))
  const source = sources.get(file) ?? ''
  for (const [, path] of source.matchAll(/(?<=from '|import\(')(\.[^']+)\.ts'/g))
    markImports(join(dirname(file), `${path}.ts`), command)
  for (const [, names] of source.matchAll(/\{([^{}]*)\} (?:from |= await import\()'@coppice\/server\/internal\//g))
    for (const name of names!.match(/\w+/g) ?? []) markImports(featureFileOf.get(name) ?? '', command)
}
for (const [, command, path] of sources.get('cli/src/lazy-commands.ts')!.matchAll(/'([\w-]+)',[^']+'(\S+)\.ts'/g))
  markImports(join('cli/src', `${path}.ts`), command!)

/** Whether the command that `words` begin with has the flag, or one of its parents or subcommands has. */
function hasFlag(words: string, flag: string): boolean {
  const hasOwn = ({ options }: Command): boolean => options.some(({ long }) => long === flag)
  const hasBelow = (command: Command): boolean => hasOwn(command) || command.commands.some(hasBelow)
  let command = program
  for (const word of words.split(' ')) {
    if (hasOwn(command)) return true
    const next = command.commands.find((each) => each.name() === word)
    if (next === undefined) break
    command = next
  }
  return command !== program && hasBelow(command)
}

function textOf(node: Node): string {
  if (node.type === 'Literal' && typeof node.value === 'string') return node.value
  if (node.type === 'TemplateLiteral')
    return node.quasis.map(({ value, tail }, i) => value.raw + (tail ? '' : textOf(node.expressions[i]!))).join('')
  if (node.type === 'BinaryExpression') return textOf(node.left) + textOf(node.right)
  if (node.type === 'ConditionalExpression') return `${textOf(node.consequent)} ${textOf(node.alternate)}`
  if (node.type === 'CallExpression' && node.callee.type === 'Identifier' && node.callee.name in ARGS_AT)
    return `${BUILT}coppice ${textOf(node.arguments[ARGS_AT[node.callee.name]!]!)}`
  return '…'
}

/** Each string with the longest message that it is part of. A string without spaces is an argument and no message. */
function messagesIn(source: string): string[] {
  const messages: string[] = []
  let outer = { end: 0, text: '' }
  const onText = (node: Node): void => {
    const text = textOf(node)
    if (node.start >= outer.end) outer = { end: node.end, text }
    else if (outer.text.includes(text)) return
    if (text.includes(' ')) messages.push(text)
  }
  const visitor = new Visitor({ Literal: onText, TemplateLiteral: onText, BinaryExpression: onText })
  visitor.visit(parseSync('source.ts', source).program)
  return messages
}

function wrongAdviceIn(file: string, source: string): string[] {
  const isOfRunning = (flag: string): boolean =>
    (REACHED_BY[file] ?? SERVING).every((command) => hasFlag(command, flag)) ||
    // Commands share modules of `cli` without using all of their functions, so one importer with the flag is enough.
    [...(importers.get(file) ?? [])].some((command) => hasFlag(command, flag))
  return messagesIn(source).flatMap((message) => {
    const named = message.match(/(?<=coppice |"|^)(?!coppice )[a-z][a-z -]*/g) ?? []
    return (message.replace(OF_OTHER_PROGRAMS, '').match(FLAG) ?? [])
      .filter((flag) => flag !== '--help')
      .filter((flag) => !named.some((words) => hasFlag(words, flag)) && !isOfRunning(flag))
      .map((flag) => `${file}: ${flag} in: ${message}`)
  })
}

test('no message advises a flag that the command lacks', () => {
  const withFlags = [...sources].filter(([, source]) => source.match(FLAG) !== null)
  expect(withFlags.length).toBeGreaterThan(100)
  expect(withFlags.flatMap(([file, source]) => wrongAdviceIn(file, source))).toEqual([])
})

/**
 * The command lines that a message offers for pasting, and that name no cluster. A single word only names a command, and
 * a line with a placeholder for the directory cannot run as it is.
 */
function handwrittenIn(source: string): string[] {
  const offered = /(?:^|: |\b[Rr]un ")coppice (?!init|join|dev|server|sim|completion|bench|ids)[a-z-]+ [^"\n]+/g
  return messagesIn(source)
    .flatMap((message) => message.match(offered) ?? [])
    .filter((command) => !/(\b|_)DIR\b/.test(command))
}

test('no message offers a command line that was not built for its cluster', () => {
  // The alert rules serve many clusters, and the other two files have such lines in their help.
  const isExempt = /\/(alerts\/rules|members\/replica|kv\/import)\.ts$/
  const own = [...sources].filter(([file]) => /^(cli|configsvc|monitoring|server)\//.test(file) && !isExempt.test(file))
  expect(own.flatMap(([file, source]) => handwrittenIn(source).map((text) => `${file}: ${text}`))).toEqual([])
  expect(handwrittenIn('`undo: coppice reconfigure --to ${ids}`')).toHaveLength(1)
})

test.each([
  ['runtime/src/a.ts', "'start it with --advertise HOST'", 1],
  ['runtime/src/a.ts', '`start ${id} with --advertise of ` + \'"coppice server"\'', 0],
  ['runtime/src/a.ts', "'try: coppice kv get a --ttl 1s'", 1],
  ['cli/src/host/place.ts', "'choose another --port'", 1],
])('in %s, the message %s has %i wrong flags', (file, source, count) => {
  expect(wrongAdviceIn(file, source)).toHaveLength(count)
})
