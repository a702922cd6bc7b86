// A program that uses the machine:   node app.mjs NAME
import { connect } from 'coppice'
import { seats } from './seats.mjs'

const who = process.argv[2] ?? 'ada'
const db = await connect(process.env.COPPICE_URL ?? 'coppice://127.0.0.1:7101')
const calls = db.machine(seats)
const outcome = (await calls.hold({ who })) ? `a seat is held for ${who}` : `no seat for ${who}`
console.log(`${outcome}, free: ${await calls.free()}`)
await db.close()
