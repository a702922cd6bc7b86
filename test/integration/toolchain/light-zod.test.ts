// The bundled client validates with scripts/package/light-zod.mjs. If a schema needs another method of zod, add it there.
import { expect, test, vi } from 'vitest'
import * as z from 'zod'

async function describeSchemas() {
  vi.resetModules()
  const schemas = Object.entries(await import('@coppice/protocol')).filter(([name]) => name.endsWith('Schema'))
  const { checkConnectOptions } = await import('../../../packages/clerk/src/shell/options.js')
  const wrong = { timeout: 'soon', maxInFlight: 1.5, zone: '', ca: [], signal: 1, other: 1 }
  return {
    isLight: schemas.every(([, schema]) => !(schema instanceof z.ZodType)),
    rules: schemas.map(([name, schema]) => [name, z.toJSONSchema(schema as z.ZodType)]),
    message: await Promise.resolve(wrong as never)
      .then(checkConnectOptions)
      .catch(String),
  }
}

test('the stand-in for zod builds the same schemas and gives the same messages', async () => {
  const real = await describeSchemas()
  expect(real).toMatchObject({ isLight: false, message: expect.stringContaining('maxInFlight') })
  vi.doMock('zod', () => import('../../../scripts/package/light-zod.mjs'))
  expect(await describeSchemas()).toEqual({ ...real, isLight: true })
  vi.doUnmock('zod')
  vi.resetModules()
})
