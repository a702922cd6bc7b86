// Finds the exports of an entry point in the compiler's declaration files, each with the statements that declare it.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseSync } from 'oxc-parser'

/**
 * Parses each declaration file once. `entryFile` returns the declaration file for a specifier such as
 * `@coppice/vkv/core`.
 */
export class Declarations {
  #modules = new Map()
  #entryFile

  constructor(entryFile) {
    this.#entryFile = entryFile
  }

  /** Exports of a file by name, each resolved to where it is declared. */
  exportsOf(file) {
    const names = new Map()
    const visit = (from, seen) => {
      if (seen.has(from)) return
      seen.add(from)
      const { named, stars } = this.#module(from)
      // An explicit export takes precedence over `export *`.
      for (const name of named.keys()) if (!names.has(name)) names.set(name, this.resolve(from, name))
      for (const star of stars) visit(this.#file(from, star), seen)
    }
    visit(file, new Set())
    return names
  }

  /**
   * Finds the declaration of `name` as exported by `file`: { file, name, nodes }. Returns undefined for a third-party
   * package.
   */
  resolve(file, name) {
    const { named, stars } = this.#module(file)
    const own = named.get(name)
    if (own?.source !== undefined) {
      const source = this.#file(file, own.source)
      return source === undefined ? undefined : this.resolve(source, own.name)
    }
    if (own !== undefined) return this.lookUp(file, own.name)
    for (const star of stars) {
      const found = this.resolve(this.#file(file, star), name)
      if (found !== undefined) return found
    }
    return undefined
  }

  /**
   * Resolves `name` inside `file` to a local declaration or an import. Returns undefined for a global or a third-party
   * package.
   */
  lookUp(file, name) {
    const { local, imported } = this.#module(file)
    const nodes = local.get(name)
    if (nodes !== undefined) return { file, name, nodes }
    const from = imported.get(name)
    const source = from && this.#file(file, from.source)
    return source === undefined ? undefined : this.resolve(source, from.name)
  }

  /** The source file from which a declaration file was generated. */
  sourceOf(file) {
    return this.#module(file.replace('/dist/', '/src/').replace(/\.d\.ts$/, '.ts'))
  }

  /** The text of a file and its comments. */
  textOf(file) {
    return this.#module(file)
  }

  #file(from, source) {
    if (source.startsWith('.')) return join(dirname(from), source.replace(/\.js$/, '.d.ts'))
    return this.#entryFile(source)
  }

  #module(file) {
    let module = this.#modules.get(file)
    if (module === undefined) this.#modules.set(file, (module = readModule(file)))
    return module
  }
}

function readModule(file) {
  if (!existsSync(file)) throw new Error(`${file} is missing: build first`)
  const text = readFileSync(file, 'utf8')
  const { program, comments, errors } = parseSync(file, text)
  if (errors.length > 0) throw new Error(`${file}: ${errors[0].message}`)
  const module = { text, comments, local: new Map(), imported: new Map(), named: new Map(), stars: [] }
  // The compiler writes an inferred type of another module as `import("source").Name`.
  for (const [, source, name] of text.matchAll(/\bimport\("([^"]+)"\)\.(\w+)/g))
    module.imported.set(name, { source, name })
  for (const statement of program.body) readStatement(module, statement)
  return module
}

function readStatement(module, statement) {
  const { local, imported, named, stars } = module
  switch (statement.type) {
    case 'ImportDeclaration':
      for (const s of statement.specifiers) {
        imported.set(s.local.name, { source: statement.source.value, name: s.imported?.name ?? 'default' })
      }
      return
    case 'ExportAllDeclaration':
      stars.push(statement.source.value)
      return
    case 'ExportNamedDeclaration':
      for (const s of statement.specifiers)
        named.set(s.exported.name, { name: s.local.name, source: statement.source?.value })
      if (statement.declaration !== null) {
        for (const name of namesOf(statement.declaration)) {
          named.set(name, { name })
          add(local, name, statement)
        }
      }
      return
    default:
      for (const name of namesOf(statement)) add(local, name, statement)
  }
}

function namesOf(declaration) {
  if (declaration.type === 'VariableDeclaration') return declaration.declarations.map(({ id }) => id.name)
  return declaration.id?.name === undefined ? [] : [declaration.id.name]
}

function add(local, name, statement) {
  const nodes = local.get(name)
  if (nodes === undefined) local.set(name, [statement])
  else nodes.push(statement)
}
