// The Nest module. It opens one connection for the whole application and drains it on shutdown.
import { openOrUse, type Db, type DbOptions, type DbSource } from '@coppice/vkv'
import { requireLibrary } from '@coppice/vkv/adapter'
import {
  Inject,
  Module,
  type DynamicModule,
  type FactoryProvider,
  type ModuleMetadata,
  type OnApplicationShutdown,
} from '@nestjs/common'
import { DiscoveryModule } from '@nestjs/core'
import { CronOnceJobs } from './cron-once.ts'
import { runningEnded } from './running.ts'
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

type Connection = ReturnType<typeof openOrUse>
const CONNECTION = Symbol('coppice connection')

/** Provides the `Db` globally, and enables `@CronOnce` and `@Locked`: `imports: [CoppiceModule.forRoot({ url })]`. */
export class CoppiceModule implements OnApplicationShutdown {
  static {
    Inject(CONNECTION)(this, undefined, 0)
    Module({})(this)
  }

  readonly #connection: Connection

  constructor(connection: Connection) {
    this.#connection = connection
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
        return openOrUse(url, options)
      },
    }
    const db: FactoryProvider<Db> = { provide: COPPICE, inject: [CONNECTION], useFactory: ({ db }: Connection) => db }
    return {
      module: CoppiceModule,
      global: true,
      imports: [DiscoveryModule, ...imports],
      providers: [connection, db, CronOnceJobs],
      exports: [COPPICE],
    }
  }

  /** This is Nest's last shutdown hook, so the earlier ones and all HTTP requests can still use the connection. */
  async onApplicationShutdown(): Promise<void> {
    const { db, close } = this.#connection
    await Promise.all([runningEnded(db), close()])
  }
}
