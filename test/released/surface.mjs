// Reads the documented surface of a build: the commands of its program, and the names in its API reference.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** For each command and alias, its flags, separated by spaces. */
export function commandsOf(command, path = command.name()) {
  const flags = command.options.flatMap(({ short, long }) => [short, long]).filter(Boolean)
  const below = command.commands.flatMap((each) =>
    [each.name(), ...each.aliases()].map((name) => commandsOf(each, `${path} ${name}`)),
  )
  return Object.assign({ [path]: flags.join(' ') }, ...below)
}

/**
 * Every name in the reference, as `ENTRY KIND NAME`. KIND is `value`, `type` or `member`; a member is written as an
 * indexed type, with `any` for each type parameter.
 */
export function documentedIn(directory) {
  const pages = readdirSync(directory).map((page) => readFileSync(join(directory, page), 'utf8'))
  const sections = pages.flatMap((page) => page.split(/^## /m).slice(1)).filter((each) => /^coppice\b/.test(each))
  return sections.flatMap((section) => {
    const path = section.split('\n', 1)[0]
    const listed = (kinds) =>
      (section.match(new RegExp(`^(?:${kinds}): .*`, 'gm')) ?? []).flatMap((line) => line.match(/(?<=\[`)\w+/g))
    return [
      ...listed('Functions|Classes|Constants').map((name) => `value ${name}`),
      ...listed('Classes|Types').map((name) => `type ${name}`),
      ...new Set(membersIn(section).map((member) => `member ${member}`)),
    ].map((name) => `${path === 'coppice' ? '@coppice/vkv' : `@${path}`} ${name}`)
  })
}

/** The names, as `documentedIn` writes them, that the compiler does not find in the package that is built at `root`. */
export function missingFrom(root, names) {
  const lines = names.map((each, i) => {
    const [workspace, kind, name] = each.split(' ')
    const entry = workspace === '@coppice/vkv' ? 'coppice' : workspace.slice(1)
    if (kind === 'value') return `import * as entry${i} from '${entry}'; void entry${i}.${name}`
    if (kind === 'type') return `export type { ${name} as Name${i} } from '${entry}'`
    return `export type Name${i} = import('${entry}').${name}`
  })
  const project = mkdtempSync(join(tmpdir(), 'coppice-surface-'))
  try {
    mkdirSync(join(project, 'node_modules'))
    symlinkSync(root, join(project, 'node_modules/coppice'), 'junction')
    writeFileSync(join(project, 'surface.mts'), lines.join('\n'))
    const compilerOptions = { module: 'nodenext', noEmit: true, skipLibCheck: true, types: [] }
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
    const tsc = [join(root, 'node_modules/typescript/bin/tsc'), '--pretty', 'false']
    const { status, stdout, stderr } = spawnSync(process.execPath, tsc, { cwd: project, encoding: 'utf8' })
    const failed = stdout.match(/(?<=^surface\.mts\()\d+/gm) ?? []
    if (status !== 0 && failed.length === 0) throw new Error(`the compiler has failed: ${stdout}${stderr}`)
    return [...new Set(failed)].map((line) => names[line - 1])
  } finally {
    rmSync(project, { recursive: true, force: true })
  }
}

function membersIn(section) {
  const declarations = section.matchAll(/^```ts\n(?:abstract )?(?:class|interface) (\w+)([^`]*?\{)\n(.*?)^```/gms)
  return [...declarations].flatMap(([, name, head, body]) =>
    [...body.matchAll(/^ {2}(?:readonly |get |abstract )*(?!constructor)(\w+)[?(<:]/gm)].map(
      ([, member]) => `${name}${anyFor(head)}['${member}']`,
    ),
  )
}

function anyFor(head) {
  if (!head.startsWith('<')) return ''
  let depth = 0
  let count = 0
  for (const [token] of head.matchAll(/=>|,(?!\s*>)|[<>]/g)) {
    if (token === '<') depth++
    else if (token === ',' && depth === 1) count++
    else if (token === '>' && --depth === 0) break
  }
  return `<${'any,'.repeat(count)}any>`
}
