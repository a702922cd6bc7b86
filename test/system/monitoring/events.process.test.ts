// `coppice events`: one story of all servers, which goes on while they die and come back.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { COMMAND, runCommand, withoutSettings } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'

const dev = Host.dev()
beforeAll(() => dev.start())
afterAll(() => dev.remove())

test('the events of all servers are shown in the order in which they happened', async () => {
  // The command leaves out a server that is slow to answer, and says so.
  const { out, code } = await until('an answer of every server', async () => {
    const ran = await dev.coppice(['events', '-o', 'json', '-n', '1000'])
    return !ran.err.includes('did not return its events') && ran
  })
  expect(code).toBe(0)
  const events = out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(new Set(events.map(({ server }) => server)).size).toBe(dev.servers.length)
  expect(events.map(({ at }) => at)).toEqual(events.map(({ at }) => at).toSorted())
  const story = ['formed', 'attemptBegun', 'attemptActivated']
  // An attempt may be abandoned and begun again, so only the first event of each name counts.
  expect([...new Set(events.map(({ name }) => name))].filter((name) => story.includes(name))).toEqual(story)
  const { out: newest } = await dev.coppice(['events', '-n', '2'])
  expect(newest.trim().split('\n')).toHaveLength(2)
  expect(await dev.coppice(['events', '-n', '0'])).toMatchObject({ code: 0, out: '' })
})

test('following the events continues through the crash and the restart of a server', async () => {
  const args = [COMMAND, 'events', '-f', '-n', '1', '-o', 'json', '--data', dev.dataDir]
  const following = spawn(process.execPath, args, { env: withoutSettings() })
  try {
    const seen = new Set<string>()
    createInterface({ input: following.stdout }).on('line', (line) => {
      const { server, name } = JSON.parse(line)
      seen.add(`${server} ${name}`)
    })
    // Once the command has printed a past event, it treats every later event as new.
    await until('the newest past event', () => seen.size > 0)
    seen.clear()
    const primary = (await dev.coppice(['chaos', 'kill', 'primary'])).out.split(' ')[0]
    await until('the failover', () => [...seen].some((each) => each.endsWith(' primaryClaimed')))
    await until('its return', () => seen.has(`${primary} started`))
  } finally {
    following.kill()
  }
})

test('events reports that no server answers', async () => {
  const address = await freeAddress()
  const { code, err } = await runCommand(['events', '--config', address, '--timeout', '500ms'])
  expect(code).toBe(5)
  expect(err).toContain(`no server returned its events; ${address}: `)
})
