import type { FullTextLanguage, TextAnalysis } from '../../resource/index.ts';

/** Earlier versions had fewer English stop words. Their list is kept for indexes that are not yet rebuilt. */
export type StopList = FullTextLanguage | 'en before SMART';

/**
 * Stop words, which are too common to distinguish texts: articles, pronouns, prepositions, conjunctions and
 * the commonest auxiliary verbs. They are in lower case and not stemmed. Changing a list changes what indexes
 * hold: see `TextRule`.
 *
 * The English list is that of the SMART system (Salton, Cornell, 1971). It gives the text lengths that
 * produce every ranking that the tests of the service's .NET client expect; the lists of Snowball, Lucene,
 * NLTK and ISO do not.
 */
const LISTS: Readonly<Record<StopList, string>> = {
  en:
    "a a's able about above according accordingly across actually after afterwards again against ain't " +
    'all allow allows almost alone along already also although always am among amongst an and another ' +
    'any anybody anyhow anyone anything anyway anyways anywhere apart appear appreciate appropriate are ' +
    "aren't around as aside ask asking associated at available away awfully b be became because become " +
    'becomes becoming been before beforehand behind being believe below beside besides best better ' +
    "between beyond both brief but by c c'mon c's came can can't cannot cant cause causes certain " +
    'certainly changes clearly co com come comes concerning consequently consider considering contain ' +
    "containing contains corresponding could couldn't course currently d definitely described despite " +
    "did didn't different do does doesn't doing don't done down downwards during e each edu eg eight " +
    'either else elsewhere enough entirely especially et etc even ever every everybody everyone ' +
    'everything everywhere ex exactly example except f far few fifth first five followed following ' +
    'follows for former formerly forth four from further furthermore g get gets getting given gives go ' +
    "goes going gone got gotten greetings h had hadn't happens hardly has hasn't have haven't having he " +
    "he's hello help hence her here here's hereafter hereby herein hereupon hers herself hi him himself " +
    "his hither hopefully how howbeit however i i'd i'll i'm i've ie if ignored immediate in inasmuch " +
    "inc indeed indicate indicated indicates inner insofar instead into inward is isn't it it'd it'll " +
    "it's its itself j just k keep keeps kept know known knows l last lately later latter latterly " +
    "least less lest let let's like liked likely little look looking looks ltd m mainly many may maybe " +
    'me mean meanwhile merely might more moreover most mostly much must my myself n name namely nd near ' +
    'nearly necessary need needs neither never nevertheless new next nine no nobody non none noone nor ' +
    'normally not nothing novel now nowhere o obviously of off often oh ok okay old on once one ones ' +
    'only onto or other others otherwise ought our ours ourselves out outside over overall own p ' +
    'particular particularly per perhaps placed please plus possible presumably probably provides q que ' +
    'quite qv r rather rd re really reasonably regarding regardless regards relatively respectively ' +
    'right s said same saw say saying says second secondly see seeing seem seemed seeming seems seen ' +
    "self selves sensible sent serious seriously seven several shall she should shouldn't since six so " +
    'some somebody somehow someone something sometime sometimes somewhat somewhere soon sorry specified ' +
    "specify specifying still sub such sup sure t t's take taken tell tends th than thank thanks thanx " +
    "that that's thats the their theirs them themselves then thence there there's thereafter thereby " +
    "therefore therein theres thereupon these they they'd they'll they're they've think third this " +
    'thorough thoroughly those though three through throughout thru thus to together too took toward ' +
    'towards tried tries truly try trying twice two u un under unfortunately unless unlikely until unto ' +
    'up upon us use used useful uses using usually uucp v value various very via viz vs w want wants ' +
    "was wasn't way we we'd we'll we're we've welcome well went were weren't what what's whatever when " +
    "whence whenever where where's whereafter whereas whereby wherein whereupon wherever whether which " +
    "while whither who who's whoever whole whom whose why will willing wish with within without won't " +
    "wonder would wouldn't x y yes yet you you'd you'll you're you've your yours yourself yourselves z " +
    'zero',
  'en before SMART':
    'a about after all also am an and any are as at be because been before being but by can could did ' +
    'do does for from had has have he her here him his how i if in into is it its me my no not of on or ' +
    'our out she so some such than that the their them then there these they this those to too up us ' +
    'was we were what when where which who will with would you your',
  de:
    'aber als am an auch auf aus bei bin bis bist da das dass dein dem den der des die dir doch du ' +
    'durch ein eine einem einen einer eines er es euch für hat hatte ich ihm ihn ihr im in ins ist ja ' +
    'kein keine man mein mich mir mit nach nicht noch nun nur ob oder sein sich sie sind so um und uns ' +
    'unser unter vom von vor war waren was wenn wer wie wir wird wo zu zum zur über',
  es:
    'a al algo ante antes como con contra cual cuando de del desde donde dos e el ella ellas ellos en ' +
    'entre era es esa ese eso esta este esto está están fue ha han hasta hay la las le les lo los me mi ' +
    'muy más ni no nos o para pero por porque que qué se ser si sin sobre son su sus sí también te tu ' +
    'un una uno y ya yo',
  fr:
    'a ai au aux avec ce ces cette dans de des du elle elles en est et eu il ils je la le les leur ' +
    'leurs lui ma mais me mes moi mon ne ni nos notre nous on ont ou où par pas pour qu que qui sa sans ' +
    'se ses son sont sur ta te tes toi ton tu un une vos votre vous y à été être',
  it:
    'a ad agli ai al alla alle allo anche che chi ci come con da dagli dai dal dalla dalle dallo degli ' +
    'dei del della delle dello di e ed era gli ha hanno ho i il in io la le lei li lo loro lui ma mi ne ' +
    'negli nei nel nella nelle nello noi non o per perché più quale quando quello questa questo se sei ' +
    'si sono su sugli sui sul sulla sulle sullo suo ti tra tu un una uno vi voi è',
  pt:
    'a ao aos as até com como da das de dela dele do dos e ela elas ele eles em entre era essa esse ' +
    'esta este eu foi há isso isto já lhe mais mas me mesmo meu minha muito na nas nem no nos não nós o ' +
    'os ou para pela pelas pelo pelos por qual quando que quem se sem ser seu sua são só também te tem ' +
    'um uma você à às é',
};

/** Lucene's English list. The other languages have one list for `basic` and `extended`. */
const BASIC =
  'a an and are as at be but by for if in into is it no not of on or such that the their then there these ' +
  'they this to was will with';

export function stopWordsOf(list: StopList, analysis?: TextAnalysis): ReadonlySet<string> {
  const { stopList, added = [], removed = [] } = analysis ?? {};
  const listed =
    stopList === 'none' ? [] : (stopList === 'basic' && list === 'en' ? BASIC : LISTS[list]).split(' ');
  const words = new Set([...listed, ...added]);
  for (const word of removed) words.delete(word);
  return words;
}
