// Serves the dashboard's files and its chart library. The dashboard loads nothing from other origins, and
// other pages may not embed it in a frame.
import type { Asset } from '@coppice/dashboard'
import { sendText, type Call, type ObservedServer, type Handler } from '@coppice/runtime/server'
import { configurationOf } from '../ask-itself.ts'

/** Any file at /page/NAME. */
export const fileRoute: Handler<'/page/*'> = async (call) => {
  // That package uses `import.meta`, which Babel cannot convert, so an embedded cluster must start without it.
  const { readAsset } = await import('@coppice/dashboard')
  sendFile(call, await readAsset(call.url.pathname.slice('/page/'.length)))
}

export function startRoute(server: ObservedServer): Handler<'/'> {
  return async (call) => {
    const others = (await addressesOf(server)).map((address) => `${call.who.secure ? 'https' : 'http'}://${address}`)
    call.response.setHeader('content-security-policy', policy(others))
    const { readStartPage } = await import('@coppice/dashboard')
    sendFile(call, await readStartPage())
  }
}

/**
 * Builds the dashboard's content security policy. `others` lists the servers to which the dashboard may switch when
 * this server fails.
 */
function policy(others: readonly string[]): string {
  const connect = ["'self'", ...others].join(' ')
  return `default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src ${connect}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'`
}

async function addressesOf(server: ObservedServer): Promise<string[]> {
  const configuration = await configurationOf(server)
  const all = [...(configuration?.configServers ?? []), ...(configuration?.servers ?? [])].map(({ address }) => address)
  // A content security policy cannot express an IPv6 address.
  return all.filter((address) => /^[\w.-]+:\d+$/.test(address))
}

function sendFile({ response }: Call, asset: Asset | undefined): void {
  if (asset === undefined) return sendText(response, 'not found', 404)
  response.writeHead(200, {
    'content-type': asset.type,
    'cache-control': 'no-cache',
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
  })
  response.end(asset.bytes)
}
