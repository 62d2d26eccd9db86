import Database from "better-sqlite3";

const db = new Database("memory.sqlite");
db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL");
db.exec("CREATE VIRTUAL TABLE IF NOT EXISTS memories USING fts5(text, user UNINDEXED, tokenize=porter)");
const insert = db.prepare("INSERT INTO memories VALUES (?, 'ann')");
const search = db.prepare("SELECT text FROM memories WHERE memories MATCH ? AND user = 'ann' ORDER BY rank LIMIT 5").pluck();
export const remember = (text) => insert.run(text);
export const recall = (word) => search.all(`"${word.replaceAll('"', '""')}"`);
export const close = () => db.close();
