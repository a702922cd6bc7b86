// Whatever a user must close works with `await using`: each public class or interface with a method that closes it also
// has `Symbol.asyncDispose` or `Symbol.dispose`. A type is public if an entry point for applications exports it, or a public
// signature names it.
import { dirname, join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { Declarations } from '../../scripts/api/declarations.mjs'
import { entryPoints, ownModules } from '../../scripts/package/entries.mjs'
import { root } from '../../scripts/package/files.mjs'

const CLOSING = /^(close|destroy|disconnect|dispose|drain|end|release|resign|return|shutdown|stop|unsubscribe)$/
const FOR_APPLICATIONS =
  /^\.(\/(machine|mergeable|embedded|simulate|server|clerk|runtime\/lock|vkv\/adapter|vkv\/otel))?$/
const DISPOSING = /^(asyncDispose|dispose)$/

/** The parts that a client or a server is built from. Their owner closes them, and the application never does. */
const PARTS = [
  'Channel',
  'ClerkLike',
  'ClientLink',
  'ClosableClerk',
  'ClosableStore',
  'CopyStorage',
  'StateCapture',
  'StateHashing',
  'Supervision',
  'WatchHandle',
  'WatchHandler',
  'WorkspaceState',
]

const modules = ownModules()

/** Reads the sources, so that the test needs no build. */
class Sources extends Declarations {
  override fileOf(from: string, specifier: string): string | undefined {
    return specifier.startsWith('.') ? join(dirname(from), specifier) : modules.get(specifier)?.source
  }
}
const sources = new Sources()

// oxlint-disable-next-line typescript/no-explicit-any -- The parser's nodes have many shapes.
type Node = Record<string, any>
interface Found {
  readonly file: string
  readonly name: string
  readonly nodes: readonly Node[]
}

/** The nodes of a declaration that users see: no code, and no private or internal members. */
function* visibleNodes(node: Node, file: string): Generator<Node> {
  if (Array.isArray(node)) {
    for (const each of node) if (each !== null) yield* visibleNodes(each, file)
    return
  }
  if (node['type'] === undefined || /^(BlockStatement|StaticBlock|ClassPrivate)/.test(node['type'])) return
  if (node['key'] !== undefined) {
    const { text, comments } = sources.textOf(file)
    const doc = comments.findLast(({ end }: Node) => end <= node['start'])
    if (doc?.value.includes('@internal') && text.slice(doc.end, node['start']).trim() === '') return
  }
  yield node
  for (const [name, child] of Object.entries(node))
    if (child instanceof Object && !/^(init|value|implements)$/.test(name)) yield* visibleNodes(child, file)
}

/** The declarations of ours that these nodes name. */
function namedBy(nodes: Iterable<Node>, file: string): Found[] {
  const names = [...nodes].map((node) => (node['typeName'] ?? node['superClass'] ?? node['expression'])?.name)
  return names.map((name) => name && sources.lookUp(file, name)).filter(Boolean)
}

function isDisposable(type: Node, file: string): boolean {
  const members: Node[] = type['members'] ?? type['body']?.body ?? []
  if (members.some(({ computed, key }) => computed && DISPOSING.test(key.property?.name))) return true
  const bases: Node[] = type['superClass'] ? [type] : (type['extends'] ?? [])
  if (bases.some(({ expression }) => /^(Async)?Disposable$/.test(expression?.name))) return true
  return namedBy(bases, file).some(({ nodes, file: its }) =>
    nodes.some((it) => isDisposable(it['declaration'] ?? it, its)),
  )
}

/** Each public type that has a closing method, and whether it is disposable. */
function closableTypes(): Map<string, boolean> {
  const closable = new Map<string, boolean>()
  const all = new Map<string, Found>()
  const add = (found: Found) => all.getOrInsert(`${found.name} in ${relative(root, found.file)}`, found)
  for (const { list, path, isAdapter } of entryPoints())
    if (isAdapter || FOR_APPLICATIONS.test(path)) sources.exportsOf(list).forEach(add)
  // The iterator also visits the entries that the loop adds.
  for (const [name, { nodes, file }] of all) {
    const visible = new Set(visibleNodes(nodes, file))
    namedBy(visible, file).forEach(add)
    const closes = (member: Node) =>
      visible.has(member) &&
      CLOSING.test(member['key']?.name) &&
      (member['type'].includes('Method') || member['typeAnnotation']?.typeAnnotation.type === 'TSFunctionType')
    for (const type of visible) {
      if (!/^(ClassDeclaration|TSInterfaceDeclaration|TSTypeLiteral)$/.test(type['type'])) continue
      if ((type['members'] ?? type['body'].body).some(closes)) closable.set(name, isDisposable(type, file))
    }
  }
  return closable
}

test('each public type that must be closed is disposable', { timeout: 60_000 }, () => {
  const lacking = [...closableTypes()].filter(([, isDisposable]) => !isDisposable).map(([name]) => name.split(' ')[0])
  expect(lacking.sort()).toEqual(PARTS)
})
