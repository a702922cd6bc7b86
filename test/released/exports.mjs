// Prints, as JSON, the names that each public entry point exports at run time. The argument is a `node_modules` folder.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const scope = join(process.argv[2], '@coppice')
const fileOf = (target) => (typeof target === 'string' ? target : target && fileOf(target.import ?? target.default))

const names = {}
for (const name of readdirSync(scope)) {
  const { exports = {} } = JSON.parse(readFileSync(join(scope, name, 'package.json'), 'utf8'))
  for (const [path, target] of Object.entries(exports)) {
    const file = fileOf(target)
    if (/^\.\/internal\b/.test(path) || !file?.endsWith('.js')) continue
    names[`@coppice/${name}${path.slice(1)}`] = Object.keys(await import(pathToFileURL(join(scope, name, file)).href))
  }
}
console.log(JSON.stringify(names))
