// How failures of the SDK reach whoever reads the command's stderr and exit code.
import { CoppiceError } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { ExitError, EXIT, exitCodeOf, failureJson } from '../../../packages/server/src/base/exit.ts'

test('the JSON of a client error has its code, outcome and request', () => {
  const error = new CoppiceError('no answer within 1 s', {
    code: 'TIMEOUT',
    outcome: 'unknown',
    requestId: 7,
    epoch: 3,
  })
  expect(JSON.parse(failureJson(error))).toEqual({
    error: {
      message: 'no answer within 1 s (it may or may not have taken effect)',
      exitCode: EXIT.outcomeUnknown,
      code: 'TIMEOUT',
      outcome: 'unknown',
      retryable: false,
      attempts: 0,
      epoch: 3,
      requestId: 7,
    },
  })
})

test('the JSON of a command error has its message and exit code', () => {
  const error = new ExitError(EXIT.notFound, 'no such key')
  expect(exitCodeOf(error)).toBe(EXIT.notFound)
  expect(JSON.parse(failureJson(error))).toEqual({ error: { message: 'no such key', exitCode: EXIT.notFound } })
})

test('the JSON of an error repeats no secret', () => {
  const secret = `cop_${'x'.repeat(43)}`
  for (const message of [`unknown command '${secret}'`, `coppice://me:pass/word@host:1 is wrong`])
    expect(failureJson(new ExitError(EXIT.usage, message))).not.toMatch(/x{9}|word/)
})
