//! The texts of the agent's screen, in English and in the words that the trade uses in Chinese.

/// The language of the screen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    /// English.
    #[default]
    English,
    /// Chinese.
    Chinese,
}

impl Language {
    /// The language of the environment.
    pub fn from_env() -> Self {
        let names = ["LC_ALL", "LC_MESSAGES", "LANG"];
        let mut set = names.iter().filter_map(|name| std::env::var(name).ok());
        match set.find(|value| !value.is_empty()) {
            Some(value) if value.starts_with("zh") => Self::Chinese,
            _ => Self::English,
        }
    }
}

macro_rules! texts {
    ($($name:ident $english:literal $chinese:literal)*) => {
        /// A text of the screen.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Text {
            $($name,)*
        }

        impl Text {
            /// The text in a language.
            pub fn say(self, language: Language) -> &'static str {
                match (self, language) {
                    $((Self::$name, Language::English) => $english,
                    (Self::$name, Language::Chinese) => $chinese,)*
                }
            }
        }
    };
}

texts! {
    SignedOut "SIGNED OUT" "已签出"
    Free "READY" "示闲"
    Paused "NOT READY" "示忙"
    NoPhone "PHONE DOES NOT ANSWER" "话机无应答"
    Rings "RINGING" "来电"
    Dials "CALLING" "呼叫中"
    Talking "TALKING" "通话中"
    Held "ON HOLD" "保持中"
    Consulting "ASKING" "咨询中"
    WrapUp "WRAP-UP" "话后整理"
    Answer "ANSWER" "接听"
    NotNow "not now" "暂不接听"
    Who "who is it" "确认客户"
    Hold "hold" "保持"
    Resume "talk again" "取回"
    Transfer "transfer" "转接"
    Consult "ask first" "咨询"
    Add "add a third" "加入第三方"
    Complete "pass on" "转给对方"
    TakeBack "back to caller" "回到客户"
    Join "all three talk" "三方通话"
    Secret "secret digits" "保密输入"
    SecretAsked "the customer types it now" "客户输入中"
    SecretValid "valid" "有效"
    SecretInvalid "not valid" "无效"
    SecretUnchecked "typed, not checked" "已输入 未能核对"
    SecretMissing "nothing typed" "未输入"
    SecretUnfinished "not finished" "未完成"
    HangUp "hang up" "挂机"
    Record "record or pause" "录音/暂停录音"
    MoreTime "1 min more" "延长1分钟"
    Done "done" "完成整理"
    SignIn "sign in" "签入"
    Ready "ready" "示闲"
    Dial "call a number" "外呼"
    DialLast "call last caller" "回拨"
    Pause "pause" "示忙"
    NoPause "no pause after all" "取消示忙"
    SignOut "sign out" "签出"
    Help "call the supervisor" "呼叫班长"
    Note "note" "备注"
    Search "search" "知识库"
    TookIt "took it" "已接受"
    Declined "declined" "已拒绝"
    Fill "answer" "填写"
    Confirm "right" "正确"
    StillRight "still right?" "是否仍然正确？"
    Records "all of it" "全部"
    Lead "lead" "商机"
    LeadProduct "a word of the product; Enter alone goes on" "产品关键词 直接回车跳过"
    LeadNote "note on the lead" "商机备注"
    LeadNext "go on with it on which day, or in how many days; Enter alone leaves it open" "下次跟进日期或几天后 直接回车跳过"
    CallLead "call for a lead" "跟进商机"
    YourLeads "leads for today" "今日待跟进商机"
    NewCase "case" "工单"
    CallAgain "call again" "再次联系"
    CloseToo "close the case too" "工单同时结案"
    Never "no more calls" "不再致电"
    Next "next call" "下一个外呼"
    CallBack "call back" "回电"
    Step "next step" "下一步骤"
    CloseCase "close" "结案"
    AllCases "all cases" "全部工单"
    New "new" "新建"
    InOneHour "in 1 h" "1小时后"
    InThreeHours "in 3 h" "3小时后"
    Tomorrow "tomorrow 09:00" "明天09:00"
    InAWeek "in a week 09:00" "一周后09:00"
    OtherTime "another time" "其他时间"
    Time "time" "时间"
    NeverSure "never call again" "不再致电"
    CloseSure "close this case" "将此工单结案"
    Subject "what is it about" "事由"
    CaseNote "note on the case" "工单备注"
    YourCases "your cases" "我的工单"
    Overdue "overdue" "已超期"
    Due "due" "到期"
    WillBeCalled "will be called" "将回电"
    Closes "closes with the outcome" "随服务小结结案"
    Campaign "campaign" "外呼活动"
    ToCall "to call" "待呼"
    CallersFirst "waiting for you: callers come first, so there is no next call" "人排队：来电优先，暂无下一个外呼"
    CampaignsClosed "nobody may be called now" "现在不在外呼时段"
    Question "a word of the question" "关键词"
    NothingFound "nothing found" "没有找到"
    Closed "Esc closes it" "Esc关闭"
    Quit "leave" "退出"
    Outcome "outcome" "服务小结"
    OutcomeFirst "choose an outcome" "请先选择服务小结"
    Waiting "waiting" "排队"
    Waited "waited" "已等待"
    Encrypted "encrypted" "已加密"
    InClear "NOT ENCRYPTED" "未加密"
    CallsToday "calls today" "今日来电"
    Owner "owner" "专属坐席"
    AsOf "as it was on" "资料截至"
    Then "then" "之后"
    Left "left" "剩余"
    LastContacts "last contacts" "最近联系"
    Reviews "what supervisors say about your talks" "班长对您通话的点评"
    Today "today" "今天"
    Calls "calls" "通"
    OneCall "call" "通"
    Mean "mean" "平均"
    Space "Space" "空格"
    Number "number" "号码"
    Why "why" "原因"
    Several "several customers have this number" "多位客户使用此号码"
    Typed "Enter saves, Esc leaves" "回车保存 Esc返回"
    Taken "Enter does it, Esc gives it up" "回车确定 Esc取消"
    Skips "Enter goes on, Esc leaves out the rest" "回车继续 Esc跳过其余"
    Digit "a digit chooses, Esc gives it up" "按数字选择 Esc取消"
    Attaching "no node answers, trying again" "没有节点应答 正在重试"
    CutOff "NO NEW CALLS: too few nodes run; nothing can be saved now" "正常节点过少 无法接新通话 暂时无法保存"
    EarlierNote "note on the call before" "上一通电话的备注"
    EnterFirst "it rings: Enter ends your text, then Space answers" "有来电：按回车结束输入 再按空格接听"
    KeysAbove "the keys that work now stand above: press one, or click it" "当前可用的按键见上方：按键或点击均可"
    Moved "answers now; your call was not touched" "现在应答 通话不受影响"
    TalkOver "a call has come or ended, letters do nothing: Enter goes on" "有来电或通话已结束 继续输入无效 按回车继续"
    VainBusy "busy" "对方忙线"
    VainNoAnswer "no answer" "无人接听"
    VainDeclined "the call was declined" "对方拒接"
    VainNoPhone "no phone can be reached there" "对方话机离线"
    VainUnknown "there is no such number" "号码不存在"
    VainRefused "the call is not allowed there" "不允许呼叫该号码"
    VainFailed "the call did not get through" "呼叫未能接通"
    Read "read" "已读"
    TypedAnswer "you were typing: Space once more answers" "您正在输入文字：再按一次空格接听"
    TypedNotNow "you were typing: d once more leaves the caller to a colleague" "您正在输入文字：再按一次 d 暂不接听"
    TypedQuit "you were typing: q once more leaves this screen" "您正在输入文字：再按一次 q 退出"
    TypedKey "you were typing: press the same key once more if you mean it" "您正在输入文字：确认请再按一次同一个键"
    HelpCalled "your supervisor has been called" "已呼叫班长"
    GaveUp "gave up after" "排队放弃"
    SelfService "IVR self-service" "自助服务"
    Answered "talked" "已通话"
    Unanswered "no answer" "无人接听"
    LeftMessage "left a message" "已留言"
    CalledBack "called back" "回呼"
    Withheld "number withheld" "号码未显示"
    Small "at least 60×12, please" "窗口至少需要60×12"
}
