// The dispatcher of HTTP endpoints.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { HttpError, jsonEndpoint, router, type Endpoint } from '@coppice/runtime/server'
import { expect, onTestFinished, test } from 'vitest'

const endpoints: Record<string, Endpoint> = {
  '/echo': jsonEndpoint(async (body) => ({ body })),
  '/conflict': { methods: ['GET'], handle: () => Promise.reject(new HttpError(409, 'in use')) },
  '/bug': { methods: ['GET'], handle: () => Promise.reject(new Error('broken')) },
  '/half': {
    methods: ['GET'],
    handle: ({ response }) => {
      response.writeHead(200).write('first half')
      throw new Error('broken')
    },
  },
}
const route = router((path) => endpoints[path])
const routed: RequestListener = (request, response) => {
  if (!route(request, response, { secure: false, byOwnName: true })) response.writeHead(426).end()
}

async function serving(listener: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return async (path: string, body?: string): Promise<[number, string]> => {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`
    const response = await fetch(url, body === undefined ? {} : { method: 'POST', body })
    return [response.status, (await response.text()).trim()]
  }
}

test('the router finds the path, checks the method and sends errors', async () => {
  const ask = await serving(routed)
  expect(await ask('/echo?query=ignored', '[1]')).toEqual([200, '{"body":[1]}'])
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
})
