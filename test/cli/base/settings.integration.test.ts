// The sources of settings, and the errors for wrong ones.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { ExitError, EXIT, exitCodeOf } from '../../../packages/server/src/base/exit.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import { readFlags } from '../../../packages/cli/src/settings/stored-flags.ts'
import { CoppiceError, type ErrorCode, type Outcome } from '@coppice/protocol'

function dirWith(config: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-settings-'))
  writeFileSync(join(dir, 'coppice.json'), config)
  return dir
}
const empty = mkdtempSync(join(tmpdir(), 'coppice-settings-'))

function problemOf(run: () => unknown): ExitError {
  try {
    run()
  } catch (error) {
    if (error instanceof ExitError) return error
  }
  throw new Error('no ExitError')
}

describe('settingsOf', () => {
  test('the settings have defaults', () => {
    const settings = settingsOf({}, {}, empty)
    expect(settings).toEqual({
      output: 'table',
      plaintextCaKey: false,
      timeoutMs: undefined,
      config: undefined,
      data: './coppice-data',
      dataGiven: false,
      group: 'main',
      zone: undefined,
      token: undefined,
    })
  })

  test('an IPv6 address without brackets is written as servers write it', () => {
    expect(settingsOf({ config: '::1:7101,[::1]:7102' }, {}, empty).config).toEqual(['[::1]:7101', '[::1]:7102'])
  })

  test('flags take precedence over the environment, and the environment over the file', () => {
    const dir = dirWith('{"output":"json","timeout":"1s","group":"from-file","config":["a:1"]}')
    const env = { COPPICE_TIMEOUT: '2s', COPPICE_GROUP: 'from-env', COPPICE_ZONE: 'east' }
    const settings = settingsOf({ timeout: '3s' }, env, dir)
    expect(settings).toMatchObject({
      output: 'json',
      timeoutMs: 3_000,
      group: 'from-env',
      zone: 'east',
      config: ['a:1'],
    })
  })

  const ca = `sha256:${'ab'.repeat(32)}`
  const url = `coppice://a:1,b:2/orders?ca=${ca}`

  test('a URL in place of addresses also gives the group and the CA', () => {
    const named = { config: ['a:1', 'b:2'], group: 'orders', ca: [ca] }
    expect(settingsOf({ config: url }, {}, empty)).toMatchObject(named)
    expect(settingsOf({}, { COPPICE_URL: url }, empty)).toMatchObject(named)
    expect(settingsOf({}, {}, dirWith(JSON.stringify({ config: url })))).toMatchObject(named)
    expect(settingsOf({ group: 'g' }, { COPPICE_URL: url }, empty).group).toBe('g')
    expect(settingsOf({}, { COPPICE_URL: url, COPPICE_CONFIG: 'c:3' }, empty)).toMatchObject({ config: ['c:3'] })
  })

  test('the token of the URL in the environment is used for no other cluster', () => {
    const env = { COPPICE_URL: url, COPPICE_TOKEN: 'mine' }
    expect(settingsOf({}, env, empty).token).toBe('mine')
    expect(settingsOf({ config: url }, env, empty).token).toBe('mine')
    expect(settingsOf({ config: 'c:3' }, env, empty).token).toBeUndefined()
    expect(settingsOf({ config: 'c:3' }, { COPPICE_TOKEN: 'mine' }, empty).token).toBe('mine')
  })

  test.for(['\n', '\r', '\r\n'])('variables work with %j after their values', (end) => {
    const env = {
      COPPICE_URL: url,
      COPPICE_TOKEN: 'mine',
      COPPICE_GROUP: 'orders',
      COPPICE_OUTPUT: 'json',
      COPPICE_CONFIG: '',
    }
    const withEnds = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, value + end]))
    for (const flags of [{}, { config: url }, { config: url + end }, { token: `mine${end}` }])
      expect(settingsOf(flags, withEnds, empty)).toEqual(settingsOf({}, env, empty))
  })

  test('a token file gives its first line, unless a token is set with higher precedence', () => {
    const dir = mkdtempSync(join(tmpdir(), 'coppice-settings-'))
    const tokenFile = join(dir, 'token')
    writeFileSync(tokenFile, 'of-file\nmore\n')
    expect(settingsOf({ tokenFile }, { COPPICE_TOKEN: 'of-env' }, empty).token).toBe('of-file')
    expect(settingsOf({ token: 'of-flag' }, { COPPICE_TOKEN_FILE: '/nowhere' }, empty).token).toBe('of-flag')
    expect(problemOf(() => settingsOf({ tokenFile: '/nowhere' }, {}, empty)).message).toContain('/nowhere')
    writeFileSync(tokenFile, '\n')
    expect(problemOf(() => settingsOf({ tokenFile }, {}, empty)).message).toContain('is empty')
  })

  test('a duration without a unit is refused in every source', () => {
    const problems = [
      problemOf(() => settingsOf({ backupEvery: '3600' }, {}, empty)),
      problemOf(() => settingsOf({}, { COPPICE_BACKUP_EVERY: '3600\n' }, empty)),
      problemOf(() => settingsOf({}, {}, dirWith('{"timeout":3600}'))),
      problemOf(() => settingsOf({}, { COPPICE_REPLAY_TIME_LIMIT: '3600' }, empty, 'host')),
    ]
    for (const { message } of problems) expect(message).toContain('write 3600s for seconds')
  })

  test('a stored interval without a unit keeps its meaning', () => {
    const dir = dirWith('{}')
    writeFileSync(join(dir, 'settings.json'), '{"backupEvery":"3600000"}')
    expect(settingsOf(readFlags(dir), {}, empty).backupEvery).toBe(3_600_000)
  })

  test('a secret in a wrong place is not repeated in the error', () => {
    const secret = 'hunter2hunter2hunter2hunter2'
    const wrong = [
      { config: `coppice://user:${secret}@a:1` },
      { config: `${url}#join-${secret}` },
      { token: secret.repeat(99) },
    ]
    for (const flags of wrong) expect(problemOf(() => settingsOf(flags, {}, empty)).message).not.toContain(secret)
  })

  test('a misspelled field is named with its file', () => {
    const problem = problemOf(() => settingsOf({}, {}, dirWith('{"timeuot":"1s"}')))
    expect(problem.exitCode).toBe(EXIT.usage)
    expect(problem.message).toContain('coppice.json')
    expect(problem.message).toContain('"timeuot"')
    expect(problem.message).toContain('did you mean "timeout"?')
  })

  test('a wrong value is named with its field and its source', () => {
    expect(problemOf(() => settingsOf({}, { COPPICE_TIMEOUT: 'soon' }, empty)).message).toContain('COPPICE_TIMEOUT')
    expect(problemOf(() => settingsOf({ output: 'xml' }, {}, empty)).message).toContain('--output')
    expect(problemOf(() => settingsOf({}, {}, dirWith('{"group":"NO"}'))).message).toContain('group')
    expect(problemOf(() => settingsOf({}, {}, dirWith('{"group":'))).message).toContain('not JSON')
  })
})

test('every failure has its exit code', () => {
  const codes: [ErrorCode, Outcome, number][] = [
    ['TIMEOUT', 'unknown', EXIT.outcomeUnknown],
    ['TIMEOUT', 'not-applied', EXIT.noQuorum],
    ['UNAVAILABLE', 'not-applied', EXIT.noQuorum],
    ['NOT_FOUND', 'not-applied', EXIT.notFound],
    ['FENCED', 'not-applied', EXIT.conditionNotMet],
    ['LOCK_BUSY', 'not-applied', EXIT.conditionNotMet],
    ['TOO_LARGE', 'not-applied', EXIT.usage],
    ['ABORTED', 'unknown', EXIT.interrupted],
    ['WRONG_CLUSTER', 'not-applied', EXIT.error],
    ['UNAUTHORIZED', 'not-applied', EXIT.auth],
    ['UNAUTHORIZED', 'unknown', EXIT.auth],
  ]
  for (const [code, outcome, exit] of codes)
    expect(exitCodeOf(new CoppiceError('x', { code, outcome })), code).toBe(exit)
  expect(exitCodeOf(new Error('x'))).toBe(EXIT.error)
})
