import type { Document } from "bson";
import { checked } from "./codec";
import { deleteCommand, operators, replacement, updateCommand, withOptions } from "./commands";
import type { Connection } from "./connection";
import { withoutEmptyId } from "./insert";
import type { DeleteOptions, InsertOptions, UpdateOptions, WriteOptions } from "./types";

/** Collects writes. They are applied together at the commit, if no document that was read has changed. Only reads are awaited. */
export class Transaction {
  private readonly commands: Document[] = [];
  private readonly reads: Document[] = [];
  private readonly written = new Set<string>();
  private ended = false;

  private constructor(private readonly connection: Connection) {}

  /** One attempt of Store.withTransaction. */
  static async run<R>(connection: Connection, body: (transaction: Transaction) => R | Promise<R>, options: WriteOptions): Promise<R> {
    const transaction = new Transaction(connection);
    let result: R;
    try {
      result = await body(transaction);
    } finally {
      transaction.ended = true;
    }
    const { commands, reads } = transaction;
    if (commands.length + reads.length > 0) await connection.run(withOptions({ transaction: 1, commands, reads }, options));
    return result;
  }

  /** Reads a document. The commit fails if it was changed, created or deleted since. */
  async get<T = Document>(collection: string, id: unknown): Promise<T | null> {
    this.checkOpen();
    if (this.written.has(collection)) {
      throw new Error(`a transaction does not see its own writes; read from "${collection}" before you write to it`);
    }
    const { document, rev = null } = await this.connection.get(collection, id);
    this.reads.push({ collection, id, rev });
    return document;
  }

  insertOne(collection: string, document: Document, options?: InsertOptions): void {
    this.insertMany(collection, [document], options);
  }

  insertMany(collection: string, documents: readonly Document[], options?: InsertOptions): void {
    this.add(collection, withOptions({ insert: collection, documents: documents.map(withoutEmptyId) }, options));
  }

  updateOne(collection: string, filter: Document, update: Document, options?: UpdateOptions): void {
    this.add(collection, updateCommand(collection, filter, operators(update), false, options));
  }

  updateMany(collection: string, filter: Document, update: Document, options?: UpdateOptions): void {
    this.add(collection, updateCommand(collection, filter, operators(update), true, options));
  }

  replaceOne(collection: string, filter: Document, document: Document, options?: UpdateOptions): void {
    this.add(collection, updateCommand(collection, filter, replacement(document), false, options));
  }

  deleteOne(collection: string, filter: Document, options?: DeleteOptions): void {
    this.add(collection, deleteCommand(collection, filter, false, options));
  }

  deleteMany(collection: string, filter: Document, options?: DeleteOptions): void {
    this.add(collection, deleteCommand(collection, filter, true, options));
  }

  private add(collection: string, command: Document): void {
    this.checkOpen();
    this.commands.push(checked(command).copy);
    this.written.add(collection);
  }

  private checkOpen(): void {
    if (this.ended) throw new Error("the transaction has ended; await everything inside of withTransaction");
  }
}
