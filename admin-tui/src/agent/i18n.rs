//! The agent TUI's strings, in English and in Chinese contact centre terminology.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    #[default]
    English,
    Chinese,
}

impl Language {
    pub fn from_env() -> Self {
        let names = ["LC_ALL", "LC_MESSAGES", "LANG"];
        let mut values = names.iter().filter_map(|name| std::env::var(name).ok());
        match values.find(|value| !value.is_empty()) {
            Some(value) if value.starts_with("zh") => Self::Chinese,
            _ => Self::English,
        }
    }
}

macro_rules! texts {
    ($($name:ident $english:literal $chinese:literal)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Text {
            $($name,)*
        }

        impl Text {
            pub fn localise(self, language: Language) -> &'static str {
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
    Idle "READY" "示闲"
    Paused "NOT READY" "示忙"
    NoPhone "PHONE NOT REGISTERED" "话机无应答"
    Ringing "RINGING" "来电"
    Dialling "CALLING" "呼叫中"
    Talking "ON CALL" "通话中"
    Held "ON HOLD" "保持中"
    Consulting "CONSULTING" "咨询中"
    WrapUp "WRAP-UP" "话后整理"
    ConsultFrom "Consult from {}, about:" "{} 向您咨询，客户："
    ConsultWith "Consulting {}; on hold:" "正在咨询 {}，保持中的客户："
    TransferredBy "Transferred by {}" "由 {} 转接"
    Answer "ANSWER" "接听"
    Decline "decline" "暂不接听"
    SelectCustomer "select customer" "确认客户"
    Hold "hold" "保持"
    Resume "resume" "取回"
    Transfer "transfer" "转接"
    Consult "consult" "咨询"
    AddParty "conference" "加入第三方"
    CompleteTransfer "complete transfer" "转给对方"
    Reconnect "back to caller" "回到客户"
    Join "merge" "三方通话"
    SecureDtmf "secure DTMF" "保密输入"
    CaptureInProgress "customer is entering digits" "客户输入中"
    CaptureValid "valid" "有效"
    CaptureInvalid "invalid" "无效"
    CaptureUnverified "entered, not verified" "已输入 未能核对"
    CaptureNoInput "no input" "未输入"
    CaptureIncomplete "incomplete" "未完成"
    HangUp "hang up" "挂机"
    Record "record/pause" "录音/暂停录音"
    ExtendWrapUp "extend 1 min" "延长1分钟"
    Done "done" "完成整理"
    SignIn "sign in" "签入"
    Ready "ready" "示闲"
    Dial "dial" "外呼"
    Redial "redial" "回拨"
    Pause "not ready" "示忙"
    CancelPause "cancel not ready" "取消示忙"
    SignOut "sign out" "签出"
    Help "request help" "呼叫班长"
    Note "note" "备注"
    Search "search" "知识库"
    OfferAccepted "accepted" "已接受"
    OfferDeclined "declined" "已拒绝"
    OpenLead "Lead in campaign" "名单所属活动"
    DncWarning "This person is on the do-not-call list" "此人在禁呼名单中"
    FillField "answer" "填写"
    Confirm "confirm" "正确"
    StillCorrect "still correct?" "是否仍然正确？"
    Records "view all" "全部"
    Lead "lead" "商机"
    LeadProduct "product keyword (Enter skips)" "产品关键词 直接回车跳过"
    LeadNote "lead note" "商机备注"
    LeadNext "follow-up date or number of days (Enter skips)" "下次跟进日期或几天后 直接回车跳过"
    CallLead "call lead" "跟进商机"
    YourLeads "leads due today" "今日待跟进商机"
    NewCase "case" "工单"
    ScheduleCallback "schedule callback" "再次联系"
    AlsoCloseCase "also close case" "工单同时结案"
    SkipFields "skip required fields" "跳过必填项"
    Required "Required" "必填"
    SkipRefused "customer refused" "客户拒绝提供"
    SkipUnknown "customer does not know" "客户不清楚"
    SkipDisconnected "disconnected" "通话中断"
    SkipNotApplicable "not applicable" "不适用"
    AddToDnc "add to DNC" "不再致电"
    NextTask "next call" "下一个外呼"
    CallBack "call back" "回电"
    NextStep "next step" "下一步骤"
    CloseCase "close" "结案"
    AllCases "all cases" "全部工单"
    New "new" "新建"
    InOneHour "in 1 h" "1小时后"
    InThreeHours "in 3 h" "3小时后"
    Tomorrow "tomorrow 09:00" "明天09:00"
    InAWeek "in a week 09:00" "一周后09:00"
    OtherTime "custom time" "其他时间"
    Time "time" "时间"
    ConfirmDnc "add to Do Not Call list" "不再致电"
    ConfirmClose "close this case" "将此工单结案"
    Subject "subject" "事由"
    CaseNote "case note" "工单备注"
    YourCases "your cases" "我的工单"
    Overdue "overdue" "已超期"
    Due "due" "到期"
    CallbackAt "callback" "将回电"
    Closes "closes with the outcome" "随服务小结结案"
    Campaign "campaign" "外呼活动"
    ToCall "to call" "待呼"
    CallersFirst "waiting: inbound calls take priority over campaigns" "人排队：来电优先，暂无下一个外呼"
    CampaignsClosed "outside calling hours or daily limit reached" "现在不在外呼时段"
    SearchFaq "search FAQ" "关键词"
    NoResults "no results" "没有找到"
    HintClose "Esc to close" "Esc关闭"
    Quit "quit" "退出"
    Outcome "outcome" "服务小结"
    OutcomeFirst "select an outcome" "请先选择服务小结"
    Waiting "waiting" "排队"
    Waited "waited" "已等待"
    Encrypted "encrypted" "已加密"
    Unencrypted "NOT ENCRYPTED" "未加密"
    CallsToday "calls today" "今日来电"
    Owner "owner" "专属坐席"
    AsOf "as of" "资料截至"
    Then "then" "之后"
    Remaining "left" "剩余"
    LastContacts "recent contacts" "最近联系"
    Reviews "supervisor feedback" "班长对您通话的点评"
    UnreadReviews "new quality reviews" "新的质检结果"
    Today "today" "今天"
    Calls "calls" "通"
    OneCall "call" "通"
    Mean "average" "平均"
    Space "Space" "空格"
    Number "number" "号码"
    Reason "reason" "原因"
    MultipleMatches "multiple customers match this number" "多位客户使用此号码"
    HintSave "Enter to save, Esc to exit" "回车保存 Esc返回"
    HintConfirm "Enter to confirm, Esc to cancel" "回车确定 Esc取消"
    HintNextField "Enter for next, Esc to skip the rest" "回车继续 Esc跳过其余"
    HintSelect "digit to select, Esc to cancel" "按数字选择 Esc取消"
    Reconnecting "connection lost, reconnecting" "没有节点应答 正在重试"
    QuorumLost "NO NEW CALLS: quorum lost; changes cannot be saved" "正常节点过少 无法接新通话 暂时无法保存"
    EarlierNote "note for previous call" "上一通电话的备注"
    EnterFirst "incoming call: Enter ends typing, then Space answers" "有来电：按回车结束输入 再按空格接听"
    HintKeys "available keys are shown above: press or click one" "当前可用的按键见上方：按键或点击均可"
    FailedOver "connected after failover; call unaffected" "现在应答 通话不受影响"
    InputInterrupted "call started or ended, typing ignored: Enter to continue" "有来电或通话已结束 继续输入无效 按回车继续"
    FailureBusy "busy" "对方忙线"
    AnsweringMachine "answering machine" "答录机"
    FailureNoAnswer "no answer" "无人接听"
    FailureDeclined "call declined" "对方拒接"
    FailureUnreachable "phone unreachable" "对方话机离线"
    FailureUnknownNumber "unknown number" "号码不存在"
    FailureNotPermitted "call not permitted" "不允许呼叫该号码"
    FailureOther "call failed" "呼叫未能接通"
    Dismiss "dismiss" "已读"
    RepeatToAnswer "typing detected: press Space again to answer" "您正在输入文字：再按一次空格接听"
    RepeatToDecline "typing detected: press d again to decline" "您正在输入文字：再按一次 d 暂不接听"
    RepeatToQuit "typing detected: press q again to quit" "您正在输入文字：再按一次 q 退出"
    RepeatToConfirm "typing detected: press the key again to confirm" "您正在输入文字：确认请再按一次同一个键"
    HelpRequested "supervisor notified" "已呼叫班长"
    Abandoned "abandoned after" "排队放弃"
    SelfService "IVR self-service" "自助服务"
    Answered "answered" "已通话"
    Unanswered "no answer" "无人接听"
    LeftVoicemail "left voicemail" "已留言"
    CalledBack "called back" "回呼"
    Withheld "number withheld" "号码未显示"
    TerminalTooSmall "terminal must be at least 60×12" "窗口至少需要60×12"
}
