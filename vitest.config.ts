// How each kind of test file runs. test/runner/tiers.mjs says when they run.
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { WITHOUT_AWS } from './test/kit/without-aws.mjs'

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
  globalSetup: ['test/runner/hooks/prepare.ts'],
  setupFiles: ['test/runner/hooks/measure-file.ts'],
}

const withServers: Options = {
  ...timeouts(3),
  setupFiles: ['test/runner/hooks/measure-file.ts', 'test/runner/hooks/stop-after-failure.ts'],
}

/** Vitest loads the packages, so that tests can mock their files. */
function project(name: string, files: string, options: Options = {}): TestProjectInlineConfiguration {
  return { test: { ...common, name, include: [`test/**/${files}.test.ts`], ...options } }
}

/** Node itself loads the packages, once for each worker. Pure code is slower through vitest's module loader. */
const loadedByNode: Options = { isolate: false, server: { deps: { external: [/\/packages\/[^/]+\/src\//] } } }

const inBackground: Options = {
  ...timeouts(0),
  setupFiles: ['test/runner/hooks/measure-file.ts', 'test/runner/hooks/no-time-limit.ts'],
}

export default defineConfig({
  test: {
    fsModuleCache,
    // One for each of two cores: by default vitest leaves one idle. A project's own value would override --maxWorkers.
    maxWorkers: 2,
    projects: [
      // Most pure tests take less time than loading the sources does, so their files share a worker's modules.
      project('unit', '+([^.])', { ...loadedByNode, restoreMocks: true }),
      project('slow', '*.slow', { ...loadedByNode, ...inBackground, restoreMocks: true }),
      project('smoke', '*.smoke', { ...loadedByNode, ...withServers }),
      project('sim', '*.sim{,.nightly}', { ...loadedByNode, ...inBackground }),
      // A new process needs seconds to load the sources, which is longer than most of these files run.
      project('integration', '*.integration', {
        isolate: false,
        setupFiles: ['test/runner/hooks/measure-file.ts', 'test/runner/hooks/reset-worker.ts'],
      }),
      project('isolated', '*.isolated'),
      project('process', '*.{process,serial}{,.nightly}', withServers),
    ],
  },
})
