import PouchDB from "pouchdb-node";

const db = new PouchDB("memory");
const map = "function (doc) { for (const word of new Set(doc.text.toLowerCase().split(/\\W+/))) emit([doc.user, word], doc.text); }";
await db.get("_design/words").catch(() => db.put({ _id: "_design/words", views: { words: { map } } }));
export const remember = (text) => db.post({ text, user: "ann" });
export const recall = async (word) => (await db.query("words", { key: ["ann", word.toLowerCase()], limit: 5 })).rows.map((row) => row.value);
export const close = () => db.close();
