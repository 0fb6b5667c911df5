// Where the servers are that some tests need, or else why those tests are skipped.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const cwd = fileURLToPath(new URL("../../tests/system", import.meta.url));

function find(...words) {
  const found = spawnSync("python3", ["-m", "support.neighbours", ...words], { cwd, encoding: "utf8" });
  return { path: found.stdout.trim(), absence: found.status !== 0 && found.stderr.trim() };
}

export const findProgram = (name, debianPackage) => find(name, debianPackage);

const { path: programs, absence } = find("postgres");
export const postgres = { programs, absence };
