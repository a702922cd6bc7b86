// The dispatcher of HTTP routes, and their client.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { plainConnect } from '@coppice/runtime'
import { askRoute } from '@coppice/runtime/internal/routes'
import { HttpError, questionOf, router, sendJson, type Exchange, type Route } from '@coppice/runtime/server'
import { expect, onTestFinished, test } from 'vitest'
import * as z from 'zod'

const routes: Record<string, Route<Exchange>> = {
  '/echo': {
    for: 'anybody',
    method: 'POST',
    hasJsonErrors: true,
    answer: async (exchange) => sendJson(exchange.response, { body: await questionOf(exchange, z.array(z.number())) }),
  },
  '/conflict': { for: 'anybody', answer: () => Promise.reject(new HttpError(409, 'in use')) },
  '/bug': { for: 'anybody', answer: () => Promise.reject(new Error('broken')) },
  '/half': {
    for: 'anybody',
    answer: ({ response }) => {
      response.writeHead(200).write('first half')
      throw new Error('broken')
    },
  },
  '/files/*': { for: 'anybody', answer: ({ response, url }) => void response.end(url.pathname) },
}
const route = router(new Map(Object.entries(routes)), (found, exchange) => found.answer(exchange))
const routed: RequestListener = (request, response) => {
  if (!route(request, response, { secure: false, byOwnName: true })) response.writeHead(426).end()
}

async function listening(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function serving(listener: RequestListener) {
  const address = await listening(listener)
  return async (path: string, body?: string): Promise<[number, string]> => {
    const url = `http://${address}${path}`
    const response = await fetch(url, body === undefined ? {} : { method: 'POST', body })
    return [response.status, (await response.text()).trim()]
  }
}

test('the router finds the path, checks the method and sends errors', async () => {
  const ask = await serving(routed)
  expect(await ask('/echo?query=ignored', '[1]')).toEqual([200, '{"body":[1]}'])
  expect(await ask('/files/a/b.js')).toEqual([200, '/files/a/b.js'])
  expect(await ask('/files')).toEqual([426, ''])
  expect(await ask('/other')).toEqual([426, ''])
  expect(await ask('/conflict', '')).toEqual([405, 'this path accepts only GET'])
  expect(await ask('/conflict')).toEqual([409, 'in use'])
  expect(await ask('/bug')).toEqual([500, 'broken'])
  await expect(ask('/half')).rejects.toThrow(TypeError)
})

test('a JSON endpoint sends errors as JSON', async () => {
  const ask = await serving(routed)
  expect(await ask('/echo')).toEqual([405, '{"error":"this path accepts only POST"}'])
  expect(await ask('/echo', '{')).toEqual([400, '{"error":"the request is not valid JSON"}'])
  expect(await ask('/echo', '["a"]')).toEqual([400, expect.stringContaining('{"error":"invalid request: 0: ')])
})

async function replyTo(path: '/formats' | '/status' | '/history', status: number, body: unknown) {
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const address = await listening((_, response) => void response.writeHead(status).end(text))
  return askRoute(address, path, plainConnect, { withinMs: 30_000 })
}

const STATUS = {
  ...{ id: 'r1', group: 'main', role: 'spare', pid: 1, uptimeMs: 1, address: 'a:1', epoch: 0, lease: 'none' },
  ...{ nextIndex: 1, commitIndex: 1, durableIndex: 1, sealedFor: 0, base: 0, logBytes: 0, fullBytes: 0 },
  ...{ note: '', version: '0.12.0' },
}

test.each([
  ['lacks the optional fields', '/formats', { groups: [] }],
  [
    'has unknown fields',
    '/formats',
    { groups: [{ group: 'main', format: 'vkv/99', next: 1 }], hold: '9.0.0', next: 1 },
  ],
  ['has unknown fields in a strict message', '/status', { ...STATUS, next: 1 }],
  ['has a figure that JSON cannot write', '/history', { columns: ['a'], rows: [[null]] }],
] as const)('the client returns a reply that %s', async (_, path, reply) => {
  expect(await replyTo(path, 200, reply)).toEqual(reply)
})

test.each([
  ['/formats', { groups: [{ group: 'main' }] }, 'the reply to /formats is not valid (groups.0.format: '],
  ['/status', { ...STATUS, next: 1, epoch: 'one' }, 'the reply to /status is not valid (epoch: '],
  ['/formats', '<html>', 'the reply to /formats is not valid (it is not JSON)'],
] as const)('the client names the place at which a reply to %s does not fit: %j', async (path, reply, message) => {
  await expect(replyTo(path, 200, reply)).rejects.toThrow(message)
})

test.each([
  [403, 'no rights\n', { message: 'no rights', isDenied: true }],
  [409, { error: 'in use' }, { message: 'in use', isDenied: false }],
  [502, '', { message: 'HTTP status 502', isDenied: false }],
])('the client reports the status %i with the message of the server', async (status, body, expected) => {
  await expect(replyTo('/formats', status, body)).rejects.toMatchObject({ status, ...expected })
})
