// Follows the tutorial from an empty directory. Only the cluster's ports differ from those of the page.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { ForeignProject, REPOSITORY } from '../support/foreign-project.ts'
import { commandsOf, follow, INSTALL_MS } from '../support/tarball.ts'

const PAGE = 'docs/machines/tutorial.md'
const page = readFileSync(join(REPOSITORY, PAGE), 'utf8')
const empty = new ForeignProject()
const project = join(empty.dir, 'seats')
const module = join(project, 'seats.mjs')
/** `npx coppice` runs this link. */
const dev = Host.dev(join(project, 'coppice-data'), join(project, 'node_modules/.bin/coppice'))
beforeAll(() => follow(empty, commandsOf(PAGE, 'npm install')), INSTALL_MS)
afterAll(async () => {
  await dev.remove()
  empty.remove()
})

// The group runs the first version until all replicas have the second.
const ASKS_THE_HALL = `import { connect } from 'coppice'
import { seats } from './seats.mjs'
const db = await connect()
const { hall } = db.machine(seats)
let name
while (name === undefined)
  name = await hall().catch((error) => {
    if (error.code !== 'INVALID_ARGUMENT') throw error
  })
console.log(name)
await db.close()
`

const url = (): string => `coppice://${dev.clusterJson.configServers.map(({ address }) => address).join(',')}`
const start = () => dev.start(['--machine', module])
async function app(who: string): Promise<string> {
  const { code, out, err } = await runNode(['app.mjs', who], { cwd: project, env: { COPPICE_URL: url() } })
  expect({ code, err }).toEqual({ code: 0, err: '' })
  return out.trim()
}

const runTests = () => empty.run(['-c', `cd seats && ${commandsOf(PAGE, '--test')}`], { command: 'sh' })

test.each([
  ['calls setTimeout()', 'setTimeout(() => {}, 1)', 'hold uses setTimeout', 2],
  ['counts outside the state', 'state.count = ++count', 'hold was run twice', 1],
])('the tests of the tutorial fail and exit if a command %s', async (_, statement, message, failures) => {
  const source = readFileSync(module, 'utf8')
  onTestFinished(() => writeFileSync(module, source))
  writeFileSync(module, `let count = 0\n${source.replace('state.free--', `$&; ${statement}`)}`)
  const { code, out } = await runTests()
  expect(out).toMatch(new RegExp(`fail ${failures}\\b`))
  expect(out).toContain(message)
  expect(code).toBe(1)
})

test('the steps of the tutorial install, test, run and upgrade a machine, and add a lock', async () => {
  const source = readFileSync(module, 'utf8')
  expect(page).toContain(`\`\`\`js\n${source}\`\`\``)

  const tested = await runTests()
  expect(tested.out).toMatch(/pass 2\b/)
  expect(tested.code).toBe(0)

  expect(commandsOf(PAGE, 'coppice dev')).toBe('npx coppice dev --machine seats.mjs\n')
  await start()
  const calls = [...page.matchAll(/^node app\.mjs (\w+) +# (.*)$/gm)]
  expect(calls).toHaveLength(3)
  for (const [, who, output] of calls) expect(await app(who!)).toBe(output)
  await dev.stop()

  const [version, initial, upgrade, query] = [...page.matchAll(/^\d\. .*?`(.+?)`/gm)].map(([, code]) => code!)
  const changed = source
    .replace('version: 1,', `${version},`)
    .replace(/initial: .*/, `${initial}\n  ${upgrade}`)
    .replace('queries: {', `queries: { ${query}`)
  writeFileSync(module, changed)
  expect(changed).toContain("upgrade: { 2: (state) => void (state.hall = 'small') },")
  await start()
  writeFileSync(join(project, 'hall.mjs'), ASKS_THE_HALL)
  const asked = await runNode(['hall.mjs'], { cwd: project, env: { COPPICE_URL: url() } })
  expect(asked).toEqual({ code: 0, out: 'small\n', err: '' })

  await dev.succeed(...commandsOf(PAGE, 'group create').trim().split(' ').slice(2))
  writeFileSync(join(project, 'report.mjs'), /^```javascript\n(.*?)^```$/ms.exec(page)![1]!)
  const reported = await runNode(['report.mjs'], { cwd: project, env: { COPPICE_URL: url() } })
  expect(reported).toEqual({ code: 0, out: expect.stringMatching(/^free seats: [1-3]\n$/), err: '' })
})
