// The Nest module. It opens one connection for the whole application and drains it on shutdown.
import { openOrUse, type Db, type DbOptions, type DbSource } from '@coppice/vkv'
import { requireLibrary } from '@coppice/vkv/adapter'
import { Module, type DynamicModule, type FactoryProvider, type ModuleMetadata } from '@nestjs/common'
import { DiscoveryModule, ModulesContainer } from '@nestjs/core'
import { CronOnceJobs } from './cron-once.ts'
import { RUNNING, RunningMethods } from './running.ts'
import { Shutdown, ShutdownOrderModule, type Connection } from './shutdown.ts'
import { COPPICE } from './tokens.ts'

/** The options of the module, in addition to those of `connect`. */
export interface CoppiceModuleOptions extends DbOptions {
  /** The URL of a cluster (default: COPPICE_URL), or an open `Db`, which the module leaves open. */
  readonly url?: DbSource | undefined
}

/** Describes how to compute the options from other providers. */
export interface CoppiceModuleAsyncOptions extends Pick<ModuleMetadata, 'imports'> {
  readonly inject?: FactoryProvider['inject']
  readonly useFactory: (...args: never[]) => CoppiceModuleOptions | Promise<CoppiceModuleOptions>
}

const CONNECTION = Symbol('coppice connection')

/** Provides the `Db` globally, and enables `@CronOnce` and `@Locked`: `imports: [CoppiceModule.forRoot({ url })]`. */
export class CoppiceModule {
  static {
    Module({})(this)
  }

  static forRoot(options: CoppiceModuleOptions = {}): DynamicModule {
    return CoppiceModule.forRootAsync({ useFactory: () => options })
  }

  static forRootAsync({ imports = [], inject = [], useFactory }: CoppiceModuleAsyncOptions): DynamicModule {
    requireLibrary('@nestjs/core', ['10', '11', '12'], import.meta.url)
    const connection: FactoryProvider<Connection> = {
      provide: CONNECTION,
      inject,
      useFactory: async (...args: unknown[]) => {
        const { url, ...options } = await useFactory(...(args as never[]))
        const { db, close } = openOrUse(url, options)
        return { db, close, isOwn: db !== url }
      },
    }
    const db: FactoryProvider<Db> = { provide: COPPICE, inject: [CONNECTION], useFactory: ({ db }: Connection) => db }
    const running = { provide: RUNNING, useClass: RunningMethods }
    const shutdown: FactoryProvider<Shutdown> = {
      provide: Shutdown,
      inject: [ModulesContainer, CronOnceJobs, RUNNING, CONNECTION],
      useFactory: (modules: ModulesContainer, jobs: CronOnceJobs, methods: RunningMethods, opened: Connection) =>
        new Shutdown(modules, jobs, methods, opened),
    }
    return {
      module: CoppiceModule,
      global: true,
      imports: [DiscoveryModule, ShutdownOrderModule, ...imports],
      providers: [connection, db, running, CronOnceJobs, shutdown],
      exports: [COPPICE, RUNNING],
    }
  }
}
