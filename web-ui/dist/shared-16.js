var e=t=>t.replace(/(\s+(SEMANTICS \d+|LENIENT))+\s*$/,"");export{e as a};
