// A rejected certificate is logged unless the client is a browser, which is recognised by its ClientHello.
import { once } from 'node:events'
import { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import { expect, test } from 'vitest'
import { isBrowserHello } from '../../../../packages/runtime/src/network/tls/client-handshakes.ts'

test('only a ClientHello whose first cipher suite is reserved counts as that of a browser', async () => {
  const socket: Duplex = new Duplex({ read: () => undefined, write: (chunk) => void socket.emit('sent', chunk) })
  const sent = once(socket, 'sent')
  const client = connect({ socket, ciphers: 'TLS_AES_256_GCM_SHA384:TLS_AES_128_GCM_SHA256' })
  const hello = Buffer.from((await sent)[0] as Buffer)
  client.destroy()
  expect(isBrowserHello(hello)).toBe(false)
  const end = hello.writeUInt16BE(0x3a3a, hello.indexOf('13021301', 0, 'hex'))
  expect(isBrowserHello(hello)).toBe(true)
  for (let length = 0; length < end; length++) expect(isBrowserHello(hello.subarray(0, length))).toBe(false)
})
