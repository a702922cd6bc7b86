// Finds the exports of an entry point in the compiler's declaration files, each with the statements that declare it.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parse } from '@babel/parser'
import { declarationFileOf, sourceFileOf } from '../package/declare.mjs'
import { ownModules } from '../package/entries.mjs'
import { kindOf } from './describe.mjs'

/** Parses each declaration file once. */
export class Declarations {
  #modules = new Map()
  #ownModules = ownModules()

  /** Exports of a file by name, each resolved to where it is declared. */
  exportsOf(file) {
    const names = new Map()
    const visit = (from, seen) => {
      if (seen.has(from)) return
      seen.add(from)
      const { named, stars } = this.#module(from)
      // An explicit export takes precedence over `export *`.
      for (const name of named.keys()) if (!names.has(name)) names.set(name, this.resolve(from, name))
      for (const star of stars) visit(this.fileOf(from, star.source), seen)
    }
    visit(file, new Set())
    return names
  }

  /** The names of the exports that exist at run time. A class that is exported as a type does not. */
  valuesOf(file) {
    const isValue = ([name, found]) => {
      if (found === undefined) throw new Error(`${file}: ${name} is declared nowhere`)
      return !found.isTypeOnly && kindOf(found) !== 'type'
    }
    return [...this.exportsOf(file)].filter(isValue).map(([name]) => name)
  }

  /**
   * Finds the declaration of `name` as exported by `file`: { file, name, nodes, isTypeOnly }. Returns undefined for a third-party
   * package.
   */
  resolve(file, name) {
    const { named, stars } = this.#module(file)
    const own = named.get(name)
    if (own?.source !== undefined) return this.#follow(file, own)
    if (own !== undefined) return markedLike(own, this.lookUp(file, own.name))
    for (const star of stars) {
      const found = this.#follow(file, { ...star, name })
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Resolves an import or a re-export of `file`. */
  #follow(file, link) {
    const source = this.fileOf(file, link.source)
    return source === undefined ? undefined : markedLike(link, this.resolve(source, link.name))
  }

  /**
   * Resolves `name` inside `file` to a local declaration or an import. Returns undefined for a global or a third-party
   * package.
   */
  lookUp(file, name) {
    const { local, imported } = this.#module(file)
    const nodes = local.get(name)
    if (nodes !== undefined) return { file, name, nodes }
    return imported.has(name) ? this.#follow(file, imported.get(name)) : undefined
  }

  /** The parsed source file from which a declaration file was generated. */
  sourceOf(file) {
    return this.#module(sourceFileOf(file))
  }

  /** The text of a file and its comments. */
  textOf(file) {
    return this.#module(file)
  }

  /** The declaration file that an import in the file `from` names, or undefined for a third-party package. */
  fileOf(from, specifier) {
    if (specifier.startsWith('.')) return join(dirname(from), specifier.replace(/\.[jt]s$/, '.d.ts'))
    const module = this.#ownModules.get(specifier)
    return module && declarationFileOf(module.source)
  }

  #module(file) {
    let module = this.#modules.get(file)
    if (module === undefined) this.#modules.set(file, (module = readModule(file)))
    return module
  }
}

const markedLike = ({ isTypeOnly }, found) => (isTypeOnly && found !== undefined ? { ...found, isTypeOnly } : found)

function readModule(file) {
  const text = readFileSync(file, 'utf8')
  const { program, comments } = parse(text, {
    sourceType: 'module',
    attachComment: false,
    plugins: [['typescript', { dts: file.endsWith('.d.ts') }], 'explicitResourceManagement'],
  })
  const module = { text, comments, local: new Map(), imported: new Map(), named: new Map(), stars: [] }
  // The compiler writes an inferred type of another module as `import("source").Name`.
  for (const [, source, name] of text.matchAll(/\bimport\("([^"]+)"\)\.(\w+)/g))
    module.imported.set(name, { source, name })
  for (const statement of program.body) readStatement(module, statement)
  return module
}

function readStatement(module, statement) {
  const { local, imported, named, stars } = module
  const linkOf = (name, specifier = {}) => ({
    name,
    source: statement.source?.value,
    isTypeOnly: [statement, specifier].some((node) => (node.importKind ?? node.exportKind) === 'type'),
  })
  switch (statement.type) {
    case 'ImportDeclaration':
      for (const s of statement.specifiers) imported.set(s.local.name, linkOf(s.imported?.name ?? 'default', s))
      return
    case 'ExportAllDeclaration':
      stars.push(linkOf())
      return
    case 'ExportDefaultDeclaration': {
      const { name, id } = statement.declaration
      named.set('default', { name: name ?? id.name })
      if (name === undefined) add(local, id.name, statement)
      return
    }
    case 'ExportNamedDeclaration':
      for (const s of statement.specifiers) named.set(s.exported.name, linkOf(s.local.name, s))
      if (statement.declaration) {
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
