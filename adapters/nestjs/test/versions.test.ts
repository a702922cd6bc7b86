// An application as `nest new` sets it up, compiled to CommonJS by TypeScript 5, on each supported version of Nest.
import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '@coppice/vkv'
import { describe, expect, onTestFinished, test } from 'vitest'
import { projectWith } from '../../harness/versions.ts'
import { projectWithNest } from './projects.ts'

const TSC = join(import.meta.dirname, '../../node_modules/typescript-5/bin/tsc')
const run = promisify(execFile)

const APP = `import 'reflect-metadata'
import { CoppiceModule, CronOnce, heldLock, InjectCoppice, Locked } from 'coppice/nestjs'
import { Db } from 'coppice'
import { Injectable, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'

let ticked: () => void
const tick = new Promise<void>((resolve) => (ticked = resolve))

@Injectable()
class Orders {
  constructor(@InjectCoppice() private readonly db: Db) {}

  @Locked((id: number | string) => id)
  async pay(id: number | string): Promise<string | undefined> {
    await heldLock().kv.put('nest/state', 'paid ' + String(id).length)
    // @ts-expect-error The types of the store are resolved, and are not "any".
    this.db.kv.noSuchMethod
    return this.db.kv.get('nest/state')
  }

  @CronOnce('* * * * * *')
  report() {
    ticked()
  }
}

@Module({ imports: [CoppiceModule.forRoot()], providers: [Orders] })
class App {}

async function main() {
  const app = await NestFactory.createApplicationContext(App, { logger: false })
  console.log(await app.get(Orders).pay(42), await app.get(Orders).pay('x'.repeat(2000)))
  await tick
  await app.close()
}
void main()
`
const OPTIONS = { module: 'commonjs', target: 'es2021', strict: true, skipLibCheck: true, types: ['node'] }
const DECORATORS = { experimentalDecorators: true, emitDecoratorMetadata: true }

const projects = {}
for (const major of [10, 11, 12]) projects[major] = (await projectWithNest(major)).dir
const withOldCron = await projectWith({ 'node-cron': 'node-cron-refused' })

describe('@coppice/nestjs', () => {
  test.each([10, 11, 12])(
    'a CommonJS project of Nest %i compiles and runs',
    async (major) => {
      const cwd = projects[major]
      // Nest 12 itself has only ECMAScript modules, and needs the newer resolution.
      const compilerOptions = { ...OPTIONS, ...DECORATORS, ...(major === 12 ? { module: 'nodenext' } : {}) }
      writeFileSync(join(cwd, 'package.json'), '{}')
      writeFileSync(join(cwd, 'main.ts'), APP)
      writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['main.ts'] }))
      expect((await run(process.execPath, [TSC], { cwd }).catch((error) => error)).stdout).toBe('')
      expect((await run(process.execPath, ['main.js'], { cwd })).stdout).toBe('paid 2 paid 2000\n')
    },
    300_000,
  )

  test('with a node-cron that has no run coordinators, only an application with jobs refuses to start', async () => {
    const { dir, load } = withOldCron
    const [{ Module }, { NestFactory }] = [await load('@nestjs/common'), await load('@nestjs/core')]
    const { CoppiceModule, CronOnce } = await load('coppice/nestjs')
    const db = await connect()
    onTestFinished(() => db.close())
    class Jobs {
      bill() {}
    }
    CronOnce('* * * * * *')(Jobs.prototype, 'bill')
    const start = (providers: unknown[]) => {
      class App {}
      Module({ imports: [CoppiceModule.forRoot({ url: db })], providers })(App)
      return NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
    }
    await (await start([])).close()
    await expect(start([Jobs])).rejects.toThrow('node-cron 4.3.0 is installed')
    // As in a bundle, the version of the loaded library cannot be read any more.
    rmSync(join(dir, 'node_modules/node-cron'), { recursive: true })
    await expect(start([Jobs])).rejects.toThrow('@CronOnce needs node-cron 4.4.1 or newer')
  })
})
