// Runs a TypeScript program from the sources in a process of its own: node run-typescript.mjs FILE
// ARGUMENTS…
import { createViteServer } from 'vitest/node'

const conditions = ['coppice-source', 'node', 'import', 'module', 'default']
const server = await createViteServer({
  configFile: false,
  appType: 'custom',
  logLevel: 'error',
  server: { middlewareMode: true, ws: false, hmr: false, watch: null },
  optimizeDeps: { noDiscovery: true },
  resolve: { conditions },
  // Vite would otherwise evaluate the CommonJS package behind `#ws` as if it were one of our modules.
  plugins: [{ name: 'ws', transform: (code) => code.replace(/from (['"])#ws\1/, "from 'ws'") }],
  ssr: { resolve: { conditions } },
})
// The program sees its arguments as if it had been started itself.
process.argv.splice(1, 1)
await server.ssrLoadModule(process.argv[1])
