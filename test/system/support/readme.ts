// The examples of the manual: every fenced block of TypeScript or JavaScript is a whole program, and
// `console.log(…) // text` says what it prints.
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { transformSync } from 'esbuild'
import { root } from '../../../scripts/setup.mjs'
import { runNode } from '../../kit/command.mjs'
import { freeAddress } from '../../kit/index.mjs'

type Language = 'ts' | 'js' | 'cjs'

export interface Example {
  /** File and line, for people. */
  readonly where: string
  readonly language: Language
  readonly code: string
  /** Lines it prints, in their order; empty: it says none. */
  readonly prints: readonly string[]
}

const FENCE = /^```(ts|js|cjs)\n([\s\S]*?)^```$/gm
const PRINTS = /console\.log\(.*\)\s*\/\/ (.*)$/

/** Examples of `file`; `name` is how people call it. */
export function examplesOf(file: string, name: string): Example[] {
  const text = readFileSync(file, 'utf8')
  return [...text.matchAll(FENCE)].map((match) => {
    const code = match[2]!
    const prints = code.split('\n').flatMap((line) => PRINTS.exec(line)?.[1] ?? [])
    const line = text.slice(0, match.index).split('\n').length
    return { where: `${name}:${line}`, language: match[1] as Language, code, prints }
  })
}

/** The manual's page about the adapter in this directory. */
export const adapterPage = (dir: string): string => join(root, 'docs', 'guide', 'adapters', `${basename(dir)}.md`)

/**
 * The examples of today's README and manual. The API reference shows declarations, not programs. The programs of the
 * adapters and the recipes need other libraries, so adapters/harness runs them.
 */
export function todaysExamples(): Example[] {
  const pages = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md') && !/^(api[/\\]|guide[/\\](adapters[/\\]|recipes\.md))/.test(file))
    .map((file) => `docs/${file}`)
  return ['README.md', ...pages].flatMap((file) => examplesOf(join(root, file), file))
}

/** Where examples say a cluster of `coppice dev` is. */
const DEV_CLUSTER = '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'

/** Whether two programs differ at most in how many addresses of that cluster they list. */
export function isSameProgram(a: Example, b: Example): boolean {
  const shortened = ({ code }: Example) => code.replaceAll(DEV_CLUSTER, DEV_CLUSTER.split(',')[0]!)
  return shortened(a) === shortened(b)
}

/**
 * The same program for a cluster that is elsewhere, and with free ports for the servers it starts
 * itself.
 */
export async function relocated(code: string, configServers: readonly string[]): Promise<string> {
  const [first] = DEV_CLUSTER.split(',')
  let moved = code.replaceAll(DEV_CLUSTER, configServers.join(',')).replaceAll(first!, configServers[0]!)
  for (const address of new Set(moved.match(/127\.0\.0\.1:7\d{3}\b/g)))
    moved = moved.replaceAll(address, await freeAddress())
  return moved
}

/**
 * Runs the examples in a project, one after the other on the cluster of these config servers, and returns what went
 * wrong. Each has its own directory, so that it finds no data of a server that another example has started.
 */
export async function wrongExamples(
  projectDir: string,
  examples: readonly Example[],
  configServers: readonly string[],
): Promise<string[]> {
  const wrong: string[] = []
  for (const { language, code: source, prints, where } of examples) {
    const cwd = mkdtempSync(join(projectDir, 'example-'))
    const file = join(cwd, language === 'cjs' ? 'example.cjs' : 'example.mjs')
    writeFileSync(file, transformSync(await relocated(source, configServers), { loader: 'ts', target: 'node26' }).code)
    const { code, out, err } = await runNode([file], { cwd, env: { COPPICE_CONFIG: configServers.join() } })
    const isAsStated = prints.length === 0 || out === `${prints.join('\n')}\n`
    if (code !== 0 || !isAsStated || err !== '')
      wrong.push(`${where}: exit code ${code}, expected ${prints.join(' | ')}, printed ${out}${err}`)
  }
  return wrong
}
