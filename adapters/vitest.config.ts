import { defineConfig } from 'vitest/config'

export default defineConfig({
  // NestJS uses parameter decorators.
  oxc: { decorator: { legacy: true } },
  test: {
    include: ['*/test/**/*.test.ts', '{harness,released}/*.test.ts'],
    // Node loads our own sources faster than vitest does.
    server: { deps: { external: [/\/(packages|adapters)\/[^/]+\/src\//] } },
    // LangGraph's suite expects vitest's functions to be globals.
    globals: true,
    globalSetup: ['harness/cluster.ts', 'harness/redis.ts'],
    // With --chaos, any call may have to wait for a failover.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // The test files share one cluster and two cores.
    fileParallelism: false,
  },
})
