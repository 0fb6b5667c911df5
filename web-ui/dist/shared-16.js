var e=t=>t.replace(/(\s+(SEMANTICS \d+( PRINTED \(('[^']*'|[ ,]|AS)*\))?|LENIENT))+\s*$/,"");export{e as a};
