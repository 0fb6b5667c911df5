// A MariaDB with a binlog, as the system tests start it, or else why the tests that need one are skipped.
import { spawn } from "node:child_process";
import readline from "node:readline";
import { fileURLToPath } from "node:url";
import { findProgram } from "./neighbours.mjs";

const cwd = fileURLToPath(new URL("../../tests/system", import.meta.url));
const program = `import sys
from support.mysql import MariaDb
with MariaDb() as database:
    database.rows("ALTER USER weir IDENTIFIED BY ''")
    print(database.url(), flush=True)
    for line in sys.stdin:
        print(database.rows(line), flush=True)`;

export const mariadbAbsence = findProgram("mariadbd", "mariadb-server-core").absence;

// Returns its URL, and a function that runs one line of statements.
export async function startMariaDb(t) {
  const child = spawn("python3", ["-c", program], { cwd, stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.stdin.end());
  const lines = readline.createInterface(child.stdout)[Symbol.asyncIterator]();
  const answer = async () => {
    const { value, done } = await lines.next();
    if (done) throw new Error("MariaDB has failed");
    return value;
  };
  return { url: await answer(), there: (statements) => (child.stdin.write(`${statements}\n`), answer()) };
}
