// Damages the files of a fixture. It knows their names but not their formats, and finds a value by searching for its bytes.
import assert from 'node:assert/strict'
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync, truncateSync, writeSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isRewritten, keysOf } from './fixture.mjs'

const FLIPS_IN_FILE = 16
const ZEROS = Buffer.alloc(4_096)

const namesIn = (dir) => (existsSync(dir) ? readdirSync(dir).sort() : [])
const pathsIn = (dir) => namesIn(dir).map((name) => join(dir, name))

/** Returns those of the writes whose value is intact in none of the replica's value files. */
export function missingAt({ dataDir }, writes) {
  const finders = pathsIn(join(dataDir, 'values')).map((path) => finderIn(readFileSync(path)))
  return writes.filter(({ value }) => finders.every((placesOf) => placesOf(value).length === 0))
}

/** Returns a function that finds the offsets of a value. All values begin alike, so one search of a file is enough. */
function finderIn(content) {
  const starts = []
  for (let at = content.indexOf('["'); at >= 0; at = content.indexOf('["', at + 1)) starts.push(at)
  return (value) => {
    const bytes = Buffer.from(value)
    return starts.filter((at) => bytes.equals(content.subarray(at, at + bytes.length)))
  }
}

export class Damage {
  #fixture
  #how
  #random
  /** The members, in a seeded order. */
  #members

  /** `how` is flip, truncate or delete. */
  constructor(fixture, how, random) {
    this.#fixture = fixture
    this.#how = how
    this.#random = random
    const first = this.#below(3)
    this.#members = [0, 1, 2].map((i) => fixture.cluster.replicas[(first + i) % 3])
  }

  /** The member whose log, snapshot or metadata is damaged. */
  get victim() {
    return this.#members[0]
  }

  values() {
    if (this.#how === 'flip') this.#flipValues(this.#members)
    else this.#spareInTurn('values')
  }

  rewritten() {
    const [first, second, third] = this.#members
    const filesOf = (member) => this.#savedFiles(member, 'values').filter(isRewritten)
    if (this.#how === 'flip') {
      // The file begins with its index.
      for (const path of filesOf(first)) this.#flipAt(path, readFileSync(path), this.#below(20))
      this.#flipValues([second, third])
    } else {
      for (const path of [first, second].flatMap(filesOf)) this.#damage(path)
      const hasCopy = (path) => !isRewritten(path) && existsSync(join(first.dataDir, 'values', basename(path)))
      for (const path of this.#savedFiles(third, 'values').slice(-2).filter(hasCopy)) this.#damage(path)
    }
  }

  journal() {
    this.#spareInTurn('journal')
  }

  log() {
    this.#damageVictim(pathsIn(join(this.victim.dataDir, 'log')).filter((path) => path.endsWith('.log')))
  }

  snapshot() {
    this.#damageVictim([join(this.victim.dataDir, 'replica.lmdb')])
  }

  metadata() {
    const paths = ['replica.lmdb-written', 'residence.json', 'time'].map((name) => join(this.victim.dataDir, name))
    this.#damageVictim(paths.filter(existsSync))
  }

  /** The files only help to date the past, so no member needs an intact copy. */
  timeline() {
    const paths = this.#members.flatMap(({ dataDir }) => ['timeline', 'time'].map((name) => join(dataDir, name)))
    for (const path of paths) this.#damage(path)
  }

  /** Leaves no copy of the keys lost/*, which have the last file to themselves. */
  lost() {
    const values = keysOf('lost').map((key) => this.#fixture.model.current.get(key))
    for (const member of this.#members) {
      const path = this.#savedFiles(member, 'values').at(-1)
      if (this.#how === 'flip') this.#flipIn(path, values)
      else if (this.#how === 'truncate') truncateSync(path, this.#below(values[0].length))
      else {
        // A running replica would restore the contents from its open descriptor.
        truncateSync(path)
        rmSync(path)
      }
    }
  }

  /** The victim may have to be replaced, so the other two members have an intact copy of each value between them. */
  #damageVictim(paths) {
    assert.notEqual(paths.length, 0)
    for (const path of paths) this.#damage(path)
    this.#flipValues(this.#members.slice(1))
  }

  /** Leaves each value intact on exactly one of the members. The three keys of an operation have different such members. */
  #flipValues(members) {
    const writes = this.#fixture.model.writes.toSorted((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)))
    for (const [m, member] of members.entries()) {
      const values = writes.filter((_, i) => i % members.length !== m).map(({ value }) => value)
      for (const path of this.#savedFiles(member, 'values')) this.#flipIn(path, values)
    }
  }

  /**
   * Damages as many files of a directory as leave one copy of each position. A file's name ends with its first position,
   * and the members need not begin their files at the same ones.
   */
  #spareInTurn(dir) {
    const files = this.#members.flatMap((member, m) => {
      const paths = this.#savedFiles(member, dir)
      const starts = paths.map((path) => Number(/(\d+)\.\w+$/.exec(path)[1]))
      return paths.map((path, i) => ({
        member,
        path,
        from: starts[i],
        to: starts[i + 1] ?? Infinity,
        turn: (i + m) % 3,
      }))
    })
    let intact = files
    for (const file of files.toSorted((a, b) => a.turn - b.turn)) {
      const others = intact.filter((each) => each !== file)
      if (files.every(({ from: at }) => others.some(({ from, to }) => from <= at && at < to))) intact = others
    }
    const damaged = files.filter((file) => !intact.includes(file))
    assert.equal(new Set(damaged.map(({ member }) => member)).size, 3, 'a member has no damage')
    for (const { path } of damaged) this.#damage(path)
  }

  /** The member's files that hold the fixture's data. A running member may have rewritten some of them since. */
  #savedFiles(member, dir) {
    const saved = namesIn(join(this.#fixture.savedDirOf(member), dir))
    return pathsIn(join(member.dataDir, dir)).filter((path) => saved.includes(basename(path)) || isRewritten(path))
  }

  #damage(path) {
    if (this.#how === 'delete') return rmSync(path)
    const content = readFileSync(path)
    if (this.#how === 'truncate') return truncateSync(path, this.#usedOffset(content))
    for (let i = 0; i < FLIPS_IN_FILE; i++) this.#flipAt(path, content, this.#usedOffset(content))
  }

  /** Draws an offset outside the zeros of a sparse or preallocated file. */
  #usedOffset(content) {
    let end = content.length
    while (end > ZEROS.length && ZEROS.equals(content.subarray(end - ZEROS.length, end))) end -= ZEROS.length
    for (let tries = 0; tries < end; tries++) {
      const at = this.#below(end)
      if (content[at] !== 0) return at
    }
    return 0
  }

  #flipIn(path, values) {
    const content = readFileSync(path)
    const placesOf = finderIn(content)
    for (const value of values)
      for (const at of placesOf(value)) this.#flipAt(path, content, at + this.#below(value.length))
  }

  #flipAt(path, content, at) {
    const fd = openSync(path, 'r+')
    writeSync(fd, Buffer.of(content[at] ^ (1 << this.#below(8))), 0, 1, at)
    closeSync(fd)
  }

  #below(limit) {
    return Math.floor(this.#random() * limit)
  }
}
