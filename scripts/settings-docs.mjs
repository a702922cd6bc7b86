// Writes the table of server settings into the manual and into the schema of the Helm chart.
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { format, resolveConfig } from 'prettier'

function manualWith(settings, page) {
  const rows = settings.map(({ flag, variable, help, default: byDefault, isStored, page: link }) => {
    const isNegated = flag.startsWith('--no-')
    const meaning = help.replace(/\w+:\/\/\S+/g, '`$&`') + (byDefault && !isNegated ? ` (default: ${byDefault})` : '')
    return `| [\`${flag}\`](${link}) | \`${variable}\`${isNegated ? ' set to `false`' : ''} | ${isStored ? 'yes' : 'no'} | ${meaning} |\n`
  })
  const table = `| flag | environment | stored | meaning |\n|-|-|-|-|\n${rows.join('')}`
  return page.replace(/(^## Server settings\n[^]*?)(?:^\|.*\n)+/m, (_, before) => before + table)
}

function chartSchemaWith(settings, schema) {
  return schema.replace(
    /(?<="propertyNames": \{\s*"enum": )\[[^\]]*\]/,
    JSON.stringify(settings.map(({ name }) => name)),
  )
}

/** Returns the path of each file that lists the settings, and the text that it should have. */
export function filesFor(settings) {
  const files = { 'docs/command.md': manualWith, 'deploy/helm/coppice/values.schema.json': chartSchemaWith }
  return Promise.all(
    Object.entries(files).map(async ([file, rewrite]) => {
      const path = fileURLToPath(new URL(`../${file}`, import.meta.url))
      const options = { ...(await resolveConfig(path)), filepath: path }
      return { path, text: await format(rewrite(settings, readFileSync(path, 'utf8')), options) }
    }),
  )
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { SERVER_SETTINGS } = await import('../packages/cli/dist/settings/table.js')
  for (const { path, text } of await filesFor(SERVER_SETTINGS)) writeFileSync(path, text)
}
