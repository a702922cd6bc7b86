// Two instances of a Nest application take SIGTERMs under load, with the shutdown that its page shows.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { describe, onTestFinished, test } from 'vitest'
import { rounds } from '../../../test/kit/rounds.mjs'
import { ORDER, takeSigterms } from '../../../test/system/support/sigterms.ts'

const [, SHUTDOWN] = /```text\n([^`]*)```/.exec(
  readFileSync(join(import.meta.dirname, '../../../docs/guide/adapters/nestjs.md'), 'utf8'),
)

/** Besides its requests, the application always has a `@Locked` method running in the background. */
const programOf = (url: string) => `
import 'reflect-metadata'
import { CoppiceModule, heldLock, Locked } from '@coppice/nestjs'
import { Controller, Get, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'

class Orders {
  place() {
    return (${ORDER})(heldLock())
  }
  async sweep() {
    await new Promise((resolve) => setTimeout(resolve, 300))
    await heldLock().kv.put('swept', 'yes')
  }
}
for (const [method, ...decorators] of [['place', Get(), Locked('orders')], ['sweep', Locked(\`sweep/\${process.pid}\`)]]) {
  const descriptor = Object.getOwnPropertyDescriptor(Orders.prototype, method)
  Object.defineProperty(Orders.prototype, method, Reflect.decorate(decorators, Orders.prototype, method, descriptor))
}
Controller()(Orders)
class App {}
Module({ imports: [CoppiceModule.forRoot({ url: '${url}' })], controllers: [Orders] })(App)

const app = await NestFactory.create(App, { logger: false })
app.use((_request, _response, next) => (console.log('accepted'), next()))
${SHUTDOWN}
await app.listen(0, '127.0.0.1')
console.log(\`port \${app.getHttpServer().address().port}\`)
while (app.getHttpServer().listening) await app.get(Orders).sweep()
`

describe('@coppice/nestjs', () => {
  test('SIGTERMs under load fail no request and cut off no work', { timeout: 600_000 }, async () => {
    const cluster = await startEmbedded({ replicas: 1, listen: true })
    onTestFinished(() => cluster.close())
    await takeSigterms(programOf(cluster.url), import.meta.dirname, await cluster.connect(), rounds(3, 20))
  })
})
