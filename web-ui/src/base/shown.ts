// A stored statement without the clauses that only the server needs. The server adds them again when the text is run.
export const shownStatement = (statement: string) =>
  statement.replace(/(\s+(SEMANTICS \d+( PRINTED \(('[^']*'|[ ,]|AS)*\))?|LENIENT))+\s*$/, "");
