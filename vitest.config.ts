// How the tests of each folder run. test/runner/tiers.mjs says when they run.
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { WITHOUT_AWS } from './test/kit/without-aws.mjs'
import { filesThatShareWorkers } from './test/runner/shared-workers.mjs'
import { SIMULATED } from './test/runner/tiers.mjs'

type Options = NonNullable<TestProjectInlineConfiguration['test']>

// Transformed modules are kept on disk, under the hash of their source.
const fsModuleCache = true

const timeouts = (minutes: number): Options => ({ testTimeout: minutes * 60_000, hookTimeout: minutes * 60_000 })

const common: Options = {
  fsModuleCache,
  ...timeouts(1),
  env: WITHOUT_AWS,
  // A busy host can delay anything that a test waits for.
  expect: { poll: { timeout: 30_000 } },
  globalSetup: ['test/runner/hooks/build.ts'],
  setupFiles: ['test/runner/hooks/measure-file.ts'],
}

const withServers: Options = {
  ...timeouts(3),
  setupFiles: ['test/runner/hooks/measure-file.ts', 'test/runner/hooks/stop-after-failure.ts'],
}

/** Vitest loads the sources of the packages, so that tests can import their internal files and mock them. */
function onSources(name: string, folders: string, options: Options = {}): TestProjectInlineConfiguration {
  return {
    resolve: { conditions: ['coppice-source'] },
    ssr: { resolve: { conditions: ['coppice-source', 'node', 'import', 'default'] } },
    test: { ...common, name, include: [`test/${folders}/**/*.test.ts`], ...options },
  }
}

/** Node itself loads the built packages, once for each worker. The simulator is slower through vitest's module loader. */
function onBuild(name: string, folders: string, options: Options): TestProjectInlineConfiguration {
  const server = { deps: { external: [/\/packages\/[^/]+\/dist\//] } }
  return { test: { ...common, name, include: [`test/${folders}/**/*.test.ts`], server, isolate: false, ...options } }
}

const sharing = filesThatShareWorkers()
const simulatedShards = `nightly/{${SIMULATED.join()}}`

export default defineConfig({
  test: {
    fsModuleCache,
    // One for each of two cores: by default vitest leaves one idle. A project's own value would override --maxWorkers.
    maxWorkers: 2,
    projects: [
      // Most pure tests take less time than loading the sources does, so their files share a worker's modules.
      onSources('unit', '{unit,slow-unit}', { isolate: false, restoreMocks: true }),
      onBuild('smoke', 'smoke', withServers),
      // In the background, a test may get little CPU time for a long while.
      onBuild('simulation', `{simulation,${simulatedShards}}`, timeouts(90)),
      onSources('integration', '{integration,conformance}', { exclude: sharing }),
      onSources('shared-integration', 'integration', {
        include: sharing,
        isolate: false,
        setupFiles: ['test/runner/hooks/measure-file.ts', 'test/runner/hooks/reset-worker.ts'],
      }),
      onSources('process', '{process,nightly}', {
        ...withServers,
        exclude: [`test/${simulatedShards}/**`],
      }),
    ],
  },
})
