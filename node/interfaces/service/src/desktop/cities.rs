//! Maps area codes to cities. Mobile numbers have none.
//!
//! The large cities of China and Germany are built in; a site can add its own. A regional code maps to the region's
//! largest city.

use strowger_model::number::E164;
use strowger_model::site::DesktopSpec;

/// The city of a number, in the language of its country; `None` if the area code is unknown.
pub fn city_of(site: &DesktopSpec, number: E164) -> Option<String> {
    let number = number.to_string();
    let digits = number.trim_start_matches('+');
    // The longest prefix wins.
    let mut prefixes = (1..=digits.len()).rev().filter_map(|end| digits.get(..end));
    let configured = prefixes.clone().find_map(|prefix| site.cities.get(prefix));
    configured.cloned().or_else(|| prefixes.find_map(builtin_city).map(str::to_owned))
}

/// The built-in city for an area code that includes the country code.
fn builtin_city(code: &str) -> Option<&'static str> {
    let (area, cities) = match code.split_at_checked(2)? {
        ("86", area) => (area, CHINA),
        ("49", area) => (area, GERMANY),
        _ => return None,
    };
    let found = cities.iter().find(|(code, _)| *code == area);
    found.map(|(_, city)| *city)
}

/// Municipalities, provincial capitals and other large cities.
#[rustfmt::skip]
const CHINA: &[(&str, &str)] = &[
    ("10", "北京"), ("20", "广州"), ("21", "上海"), ("22", "天津"), ("23", "重庆"), ("24", "沈阳"),
    ("25", "南京"), ("27", "武汉"), ("28", "成都"), ("29", "西安"), ("311", "石家庄"), ("312", "保定"),
    ("315", "唐山"), ("351", "太原"), ("371", "郑州"), ("379", "洛阳"), ("411", "大连"), ("431", "长春"),
    ("451", "哈尔滨"), ("471", "呼和浩特"), ("472", "包头"), ("510", "无锡"), ("512", "苏州"),
    ("513", "南通"), ("516", "徐州"), ("519", "常州"), ("531", "济南"), ("532", "青岛"), ("533", "淄博"),
    ("535", "烟台"), ("536", "潍坊"), ("539", "临沂"), ("551", "合肥"), ("571", "杭州"), ("573", "嘉兴"),
    ("574", "宁波"), ("575", "绍兴"), ("576", "台州"), ("577", "温州"), ("579", "金华"), ("591", "福州"),
    ("592", "厦门"), ("595", "泉州"), ("731", "长沙"), ("752", "惠州"), ("754", "汕头"), ("755", "深圳"),
    ("756", "珠海"), ("757", "佛山"), ("760", "中山"), ("769", "东莞"), ("771", "南宁"), ("772", "柳州"),
    ("773", "桂林"), ("791", "南昌"), ("797", "赣州"), ("851", "贵阳"), ("871", "昆明"), ("891", "拉萨"),
    ("898", "海口"), ("931", "兰州"), ("951", "银川"), ("971", "西宁"), ("991", "乌鲁木齐"),
];

/// The hundred largest cities that have their own area code, plus a few more.
#[rustfmt::skip]
const GERMANY: &[(&str, &str)] = &[
    ("30", "Berlin"), ("40", "Hamburg"), ("69", "Frankfurt am Main"), ("89", "München"), ("201", "Essen"),
    ("202", "Wuppertal"), ("203", "Duisburg"), ("208", "Oberhausen"), ("209", "Gelsenkirchen"),
    ("211", "Düsseldorf"), ("212", "Solingen"), ("214", "Leverkusen"), ("221", "Köln"), ("228", "Bonn"),
    ("231", "Dortmund"), ("234", "Bochum"), ("241", "Aachen"), ("251", "Münster"), ("261", "Koblenz"),
    ("271", "Siegen"), ("331", "Potsdam"), ("335", "Frankfurt (Oder)"), ("340", "Dessau-Roßlau"),
    ("341", "Leipzig"), ("345", "Halle (Saale)"), ("351", "Dresden"), ("355", "Cottbus"), ("361", "Erfurt"),
    ("365", "Gera"), ("371", "Chemnitz"), ("375", "Zwickau"), ("381", "Rostock"), ("385", "Schwerin"),
    ("391", "Magdeburg"), ("395", "Neubrandenburg"), ("421", "Bremen"), ("431", "Kiel"), ("441", "Oldenburg"),
    ("451", "Lübeck"), ("461", "Flensburg"), ("471", "Bremerhaven"), ("511", "Hannover"), ("521", "Bielefeld"),
    ("531", "Braunschweig"), ("541", "Osnabrück"), ("551", "Göttingen"), ("561", "Kassel"), ("571", "Minden"),
    ("611", "Wiesbaden"), ("621", "Mannheim"), ("631", "Kaiserslautern"), ("641", "Gießen"), ("651", "Trier"),
    ("661", "Fulda"), ("681", "Saarbrücken"), ("711", "Stuttgart"), ("721", "Karlsruhe"), ("731", "Ulm"),
    ("761", "Freiburg im Breisgau"), ("821", "Augsburg"), ("831", "Kempten"), ("841", "Ingolstadt"),
    ("851", "Passau"), ("871", "Landshut"), ("911", "Nürnberg"), ("921", "Bayreuth"), ("931", "Würzburg"),
    ("941", "Regensburg"), ("951", "Bamberg"), ("2041", "Bottrop"), ("2051", "Velbert"), ("2102", "Ratingen"),
    ("2131", "Neuss"), ("2151", "Krefeld"), ("2161", "Mönchengladbach"), ("2166", "Mönchengladbach"),
    ("2191", "Remscheid"), ("2202", "Bergisch Gladbach"), ("2302", "Witten"), ("2306", "Lünen"),
    ("2323", "Herne"), ("2331", "Hagen"), ("2361", "Recklinghausen"), ("2365", "Marl"), ("2371", "Iserlohn"),
    ("2381", "Hamm"), ("2421", "Düren"), ("2841", "Moers"), ("3641", "Jena"), ("4131", "Lüneburg"),
    ("5121", "Hildesheim"), ("5241", "Gütersloh"), ("5251", "Paderborn"), ("5341", "Salzgitter"),
    ("5361", "Wolfsburg"), ("6131", "Mainz"), ("6151", "Darmstadt"), ("6181", "Hanau"), ("6221", "Heidelberg"),
    ("6241", "Worms"), ("6421", "Marburg"), ("7071", "Tübingen"), ("7121", "Reutlingen"), ("7131", "Heilbronn"),
    ("7141", "Ludwigsburg"), ("7231", "Pforzheim"), ("7531", "Konstanz"), ("7721", "Villingen-Schwenningen"),
    ("9131", "Erlangen"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_area_code_prefix_wins() {
        let mut site = DesktopSpec::default();
        let configured = [("49216", "Kreis Viersen"), ("441", "London"), ("861062", "海淀")];
        site.cities = configured.map(|(code, city)| (code.to_owned(), city.to_owned())).into();
        for (number, city) in [
            ("+861082345678", Some("北京")),
            ("+861062345678", Some("海淀")),
            ("+8675512345678", Some("深圳")),
            ("+8613800138000", None),
            ("+493012345678", Some("Berlin")),
            ("+49216112345", Some("Kreis Viersen")),
            ("+4915112345678", None),
            ("+442071234567", None),
            ("+441234567890", Some("London")),
        ] {
            let number: E164 = number.parse().expect("a number");
            assert_eq!(city_of(&site, number).as_deref(), city, "{number}");
        }
    }
}
