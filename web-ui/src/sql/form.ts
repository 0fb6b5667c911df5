// The choices that made a tile or an alert. They carry a checksum of their SQL, and count only until that SQL changes.
export type Form = Record<string, string>;

// CRC-32C, with each run of white space as one space. The server computes the same (src/service/alert/detail/model.cc).
export function checksumOf(sql: string): string {
  let crc = -1;
  for (const byte of new TextEncoder().encode(sql.replace(/[ \t\r\n]+/g, " "))) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return String(~crc >>> 0);
}

// Returns what is stored beside `sql`. Empty choices are left out.
export const formFor = (sql: string, choices: Form): Form => ({
  ...Object.fromEntries(Object.entries(choices).filter(([, value]) => value)),
  checksum: checksumOf(sql),
});
export const validForm = (sql: string, form: Form | null | undefined) => (form?.["checksum"] === checksumOf(sql) ? form : undefined);
