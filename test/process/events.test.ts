// `coppice events`: one story of all servers, which goes on while they die and come back.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { withoutSettings } from './support/command.js'
import { Dev } from './support/dev.js'
import { COMMAND } from './support/server-process.js'
import { until } from './support/wait.js'

const dev = new Dev()
beforeAll(() => dev.start())
afterAll(() => dev.remove())

test('all_inTheOrderInWhichTheyHappened', async () => {
  const { out, code } = await dev.coppice(['events', '-o', 'json', '-n', '1000'])
  expect(code).toBe(0)
  const events = out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(new Set(events.map(({ server }) => server)).size).toBe(dev.servers.length)
  expect(events.map(({ at }) => at)).toEqual(events.map(({ at }) => at).toSorted())
  const story = ['formed', 'attemptBegun', 'attemptActivated']
  expect(
    events
      .map(({ name }) => name)
      .filter((name) => story.includes(name))
      .slice(0, 3),
  ).toEqual(story)
  const { out: newest } = await dev.coppice(['events', '-n', '2'])
  expect(newest.trim().split('\n')).toHaveLength(2)
})

test('follow_throughTheDeathAndTheReturnOfAServer', async () => {
  const args = [COMMAND, 'events', '-f', '-n', '0', '-o', 'json', '--data', dev.dataDir]
  const following = spawn(process.execPath, args, { env: withoutSettings() })
  try {
    const seen = new Set<string>()
    createInterface({ input: following.stdout }).on('line', (line) => {
      const { server, name } = JSON.parse(line)
      seen.add(`${server} ${name}`)
    })
    const primary = (await dev.coppice(['chaos', 'kill', 'primary'])).out.split(' ')[0]
    await until('the failover', () => [...seen].some((each) => each.endsWith(' primaryClaimed')))
    await until('its return', () => seen.has(`${primary} started`))
  } finally {
    following.kill()
  }
})

test('nobodyAnswers_isSaid', async () => {
  const { code, err } = await dev.coppice(['events', '--config', '127.0.0.1:1'])
  expect(code).toBe(5)
  expect(err).toContain('no server returned its events; 127.0.0.1:1: ')
})
